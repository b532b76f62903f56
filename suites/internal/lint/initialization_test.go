package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestInitializationInEveryPod(t *testing.T) {
	const initialize = "vault operator init -format=json >/tmp/keys"
	mounted := func(command, script string) []string {
		return slices.Concat(
			withSidecar("setup", "command: "+command+", volumeMounts: [{name: scripts, mountPath: /scripts}], "+
				"env: [{name: ME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}], "),
			[]string{"      volumes:\n", "      volumes:\n        - {name: scripts, configMap: {name: scripts}}\n"},
			withObjects(fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: scripts}, data: {run.sh: '. /scripts/init.sh', init.sh: %q}}", script)))
	}
	script := func(text string) []string { return mounted("[sh, /scripts/init.sh]", text) }
	for name, c := range map[string]struct {
		edits []string
		warns bool
	}{
		"node ID from the host name": {script("export VAULT_RAFT_NODE_ID=$HOSTNAME\n" + initialize), true},
		"own address":                {script(`if [ "$(curl https://$HOSTNAME:8200/v1/sys/init | jq .initialized)" = false ]; then ` + initialize + "; fi"), true},
		"join or initialize":         {script("vault operator raft join https://vault-0.vault-internal:8200 || " + initialize), true},
		"unrelated words":            {script("# Only on vault-0, if [ $HOSTNAME ]\necho please wait for the release\n" + initialize), true},
		"after the status":           {script("vault operator init -status || " + initialize), true},
		"continued line":             {script("bao operator \\\n  init >/tmp/keys"), true},
		"API":                        {script("curl -s -X PUT -d @shares.json $VAULT_ADDR/v1/sys/init >/tmp/keys"), true},
		"relative path":              {mounted("[sh, -c, 'cd /scripts && ./init.sh']", initialize), true},
		"nested script":              {mounted("[sh, /scripts/run.sh]", initialize), true},
		"probe":                      {withProbe("startupProbe: {failureThreshold: 60, exec: {command: [sh, -c, '" + initialize + "']}}"), true},
		"init container":             {withPodField("initContainers: [{name: setup, image: a, restartPolicy: Always, command: [sh, -c, '" + initialize + "']}]"), true},

		"script that nothing runs": {edits: mounted("[sleep, infinity]", initialize)},
		"only the status":          {edits: script("vault operator init -tls-server-name=vault -status; curl $VAULT_ADDR/v1/sys/init")},
		"message":                  {edits: script("echo 'Run vault operator init'\n# vault operator init")},
		"first pod":                {edits: script(`if [ "$(hostname)" = vault-0 ]; then ` + initialize + "; fi")},
		"derived variable":         {edits: script("n=${HOSTNAME##*-}\n[ $n -eq 0 ] || exit 0\n" + initialize)},
		"variable of the pod":      {edits: script("case $ME in *0) " + initialize + ";; esac")},
		"grep":                     {edits: script("hostname | grep -q '0$' && " + initialize)},
		"address of one pod":       {edits: script("vault operator init -address=https://vault-0.vault-internal:8200 >/tmp/keys")},
		"default address":          {edits: script("export VAULT_ADDR=https://vault-0.vault-internal:8200\n" + initialize)},
	} {
		findings := run(t, edited(t, c.edits...), Options{}).Findings
		if got := strings.Contains(describe(findings), "runs operator init in each"); got != c.warns {
			t.Errorf("%s: the warning is %t, want %t:%s", name, got, c.warns, describe(findings))
		}
	}
}
