package lint

import (
	"slices"
	"strings"
	"testing"
)

// expectation is an edit with a finding that it must add, as "SEVERITY CHECK text". Without one, it must add none.
type expectation struct {
	edits []string
	want  string
}

func expectFindings(t *testing.T, cases map[string]expectation) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			result := run(t, edited(t, c.edits...), Options{})
			if want := strings.SplitN(c.want, " ", 3); c.want != "" {
				wantMessage(t, result, Severity(want[0]), want[1], want[2])
				return
			}
			// Every Certificate gets the warning of OPS-24.
			found := slices.DeleteFunc(result.Findings, func(f Finding) bool { return f.Check == "OPS-24" || f.Check == "OPS-26" && f.Cause == "" })
			if len(found) > 0 {
				t.Errorf("want no finding, got:%s", describe(found))
			}
		})
	}
}

func withVolume(at, source string) []string {
	return []string{dataMount, dataMount + "\n            - {name: more, mountPath: " + at + "}", podVolumes, podVolumes + "        - {name: more, " + source + "}\n"}
}

func TestWhatCommandsNeed(t *testing.T) {
	const start, copies = "exec vault server -config=/vault/config", "cp /vault/config/vault.hcl /tmp/own.hcl; "
	and := slices.Concat[[]string]
	readOnly := []string{"Escalation: false", "Escalation: false, readOnlyRootFilesystem: true"}
	copied := and(readOnly, withShell(copies+"exec vault server -config=/tmp/own.hcl"))
	script := func(command, mode string) []string {
		return and([]string{vaultCommand, "command: " + command}, withVolume("/s", "configMap: {name: s"+mode+"}"),
			withObjects(`{apiVersion: v1, kind: ConfigMap, metadata: {name: s}, data: {run.sh: "#!/bin/sh\nset -e\ndate >/tmp/a\n`+start+`"}}`))
	}
	expectFindings(t, map[string]expectation{
		"a read-only root":       {edits: readOnly},
		"a copy to it":           {copied, "error OPS-18 readOnlyRootFilesystem"},
		"a copy without -e":      {and(copied, []string{"-ec", "-c"}), "error OPS-18 /tmp/own.hcl"},
		"a copy to a volume":     {edits: and(copied, withVolume("/tmp", "emptyDir: {}"))},
		"an edit of a ConfigMap": {withShell("sed -i s/X/Y/ /vault/config/vault.hcl; " + start), "error OPS-18 volume config"},
		"a tolerated write":      {and(readOnly, withShell("touch /tmp/a || true; "+start)), "warning OPS-18 /tmp/a"},
		"a conditional write":    {edits: and(readOnly, withShell("[ -w /tmp ] && touch /tmp/a; date >/dev/null; "+start))},
		"a hook":                 {and(readOnly, withPostStart("date >/tmp/a")), "error OPS-18 postStart hook"},
		"a background job":       {and(readOnly, withPostStart("date >/tmp/a &")), "warning OPS-18 postStart hook"},
		"a probe":                {and(readOnly, []string{"[vault, status]", "[sh, -c, 'vault status >/tmp/a']"}), "error OPS-18 readiness probe"},
		"an init container":      {initScript("config", "touch /out/a"), "error OPS-18 container prepare"},
		"pid_file":               {and(readOnly, addSetting(`pid_file = "/tmp/pid"`)), "error OPS-18 pid_file"},
		"a volume of the image":  {edits: and(readOnly, addSetting(`log_file = "/vault/logs/a.log"`))},
		"the entrypoint":         {and([]string{vaultCommand, "args: [server]"}, addEnv("{name: VAULT_LOCAL_CONFIG, value: 'ui = true'}")), "error OPS-18 local.json"},
		"a script":               {edits: script("[/s/run.sh]", ", defaultMode: 0555")},
		"a write in a script":    {and(readOnly, script("[sh, /s/run.sh]", "")), "error OPS-18 /tmp/a"},
		"its default mode":       {script("[/s/run.sh]", ""), "error OPS-18 not executable"},
		"a missing script":       {withPostStart("sh /vault/config/hook.sh"), "error OPS-18 hook.sh"},
		"a missing program":      {withPostStart("jq -n 1"), "warning OPS-18 runs jq"},
	})
}

func TestWhatControllersCreate(t *testing.T) {
	and := slices.Concat[[]string]
	certificate, renamed := withCertificate(`"*.vault-internal"`), []string{"tls/tls.crt", "tls/listener.crt"}
	items := func(key string) []string {
		return []string{"{secretName: vault-tls}", "{secretName: vault-tls, items: [{key: " + key + ", path: listener.crt}, {key: tls.key, path: tls.key}, {key: ca.crt, path: ca.crt}]}"}
	}
	secret := func(kind, spec string) []string {
		return withObjects("{" + kind + ", metadata: {name: vault-tls}, spec: {" + spec + "}}")
	}
	const external, sealed = "apiVersion: external-secrets.io/v1, kind: ExternalSecret", "apiVersion: bitnami.com/v1alpha1, kind: SealedSecret"
	annotated := []string{passthrough, passthrough + ", cert-manager.io/issuer: ca", "  rules:\n    - host", "  tls: [{hosts: [vault.example.com], secretName: vault-tls}]\n  rules:\n    - host"}
	expectFindings(t, map[string]expectation{
		"an unknown Secret":     {edits: renamed},
		"a Certificate":         {and(certificate, renamed), "error OPS-23 listener.crt"},
		"renamed by items":      {edits: and(certificate, renamed, items("tls.crt"))},
		"a wrong item":          {and(certificate, renamed, items("cert.pem")), "error OPS-23 cert.pem"},
		"an ExternalSecret":     {secret(external, "data: [{secretKey: tls.crt}, {secretKey: ca.crt}]"), "error OPS-23 tls.key"},
		"one with dataFrom":     {edits: secret(external, "data: [{secretKey: a}], dataFrom: [{extract: {key: a}}]")},
		"a SealedSecret":        {secret(sealed, "encryptedData: {tls.crt: a, tls.key: a}"), "error OPS-12 VAULT_CACERT"},
		"renewal by annotation": {annotated, "warning OPS-24 SIGHUP"},
		"the advice keeps it":   {annotated, "error TLS-02 replace the section by a Certificate"},
	})
}

func TestSettingsThatVaultIgnores(t *testing.T) {
	variable := withSeal(`seal "awskms" { kms_key_id = "${SEAL_KEY}" }`)
	rendered := withShell(`sed "s|\${SEAL_KEY}|$KEY|" /vault/config/vault.hcl >/tmp/a.hcl; exec vault server -config=/tmp/a.hcl`)
	expectFindings(t, map[string]expectation{
		"a variable":          {variable, "warning OPS-18 ${SEAL_KEY}"},
		"a replaced variable": {edits: append(variable, rendered...)},
		"an unknown block":    {addSetting(`auth "userpass" {}`), "warning OPS-18 setting auth"},
		"a misspelled key":    {addListener(`tls_min_verison = "tls13"`), "warning OPS-18 tls_min_verison"},
		"a misplaced key":     {addListener("ui = true"), "warning OPS-18 setting ui"},
		"known settings":      {edits: addSetting(`telemetry { disable_hostname = true } user_lockout "all" { lockout_threshold = 5 }`)},
		"an old Ingress":      {[]string{"k8s.io/v1\nkind: Ingress", "k8s.io/v1beta1\nkind: Ingress"}, "warning manifests v1beta1"},
	})
}

func TestClientsInAndAroundThePod(t *testing.T) {
	and := slices.Concat[[]string]
	admitted := []string{"  ingress:\n", "  ingress:\n    - {from: [{podSelector: {matchLabels: {app: nightly}}}], ports: [{port: 8200}]}\n"}
	backup := func(service string) []string {
		return and(fieldEnv("IP", "status.podIP"), []string{"$(VAULT_K8S_POD_NAME).vault-internal:8200", "$(IP):8200"},
			initJob("command: [vault, operator, raft, snapshot, save, -address=https://"+service+":8200, /a]"),
			[]string{"{template: {spec", "{template: {metadata: {labels: {app: nightly}}, spec"})
	}
	service := func(port string) []string {
		return and(withSidecar("a", "ports: [{containerPort: 9102}], "), withObjects(
			"{apiVersion: v1, kind: Service, metadata: {name: more}, spec: {publishNotReadyAddresses: true, selector: {app: vault}, ports: ["+port+"]}}"))
	}
	noLoopback := append(withCertificate(`"*.vault-internal"`), "ipAddresses: [127.0.0.1], ", "")
	expectFindings(t, map[string]expectation{
		"a backup from any pod":      {and(admitted, backup("vault-internal")), "warning ACT-03 may be a standby"},
		"one from the active pod":    {edits: and(admitted, backup("vault-active"))},
		"one that a policy blocks":   {backup("vault-active"), "warning ISO-05 Job vault/setup"},
		"a probe without a CA":       {[]string{"name: VAULT_CACERT", "name: UNUSED"}, "error OPS-12 VAULT_CACERT"},
		"a CA that is not mounted":   {[]string{"tls/ca.crt", "ca.crt", "status]", "status, -tls-skip-verify]"}, "error OPS-12 /vault/ca.crt"},
		"a probe by another name":    {noLoopback, "error OPS-12 the name 127.0.0.1"},
		"one with a server name":     {edits: and(noLoopback, addEnv("{name: VAULT_TLS_SERVER_NAME, value: vault.example.com}"))},
		"a probe and mutual TLS":     {addListener("tls_require_and_verify_client_cert = true"), "error OPS-12 no client certificate"},
		"a probe of the default URL": {addListener("tls_disable = true"), "error OPS-12 uses plain HTTP"},
		"a hook":                     {withPostStart("wget -qO- http://127.0.0.1:8200/v1/sys/health"), "error ACT-03 postStart hook"},
		"a hook that may fail":       {withPostStart("vault status -address=https://127.0.0.1:8300 || true"), "warning ACT-03 no listener on port 8300"},
		"a sidecar":                  {withSidecar("a", "env: [{name: VAULT_ADDR, value: 'http://localhost:8200'}], "), "warning ACT-03 container a"},
		"an exporter's Service":      {edits: service("{port: 9102}")},
		"metrics from Vault's API":   {service("{name: metrics, port: 9102, targetPort: 8200}"), "error ACT-03 Service more"},
	})
}

func TestWhereInitWrites(t *testing.T) {
	hook := func(script string) []string { return withPostStart("[ $HOSTNAME = vault-0 ] || exit 0; " + script) }
	expectFindings(t, map[string]expectation{
		"the data volume":  {hook("vault operator init >/vault/data/init.txt"), "error ISO-11 /vault/data/init.txt"},
		"a variable":       {hook("F=/vault/data/k; vault operator init | tee $F"), "error ISO-11 /vault/data/k"},
		"a copy":           {hook("vault operator init >/tmp/k; cp /tmp/k /vault/data/"), "error ISO-11 volume data"},
		"the log":          {hook("vault operator init >/proc/1/fd/1"), "error ISO-11 prints"},
		"encrypted keys":   {edits: hook("vault operator init -recovery-pgp-keys=a -root-token-pgp-key=a >/vault/data/k")},
		"a temporary file": {edits: hook("vault operator init >/vault/data/k; upload /vault/data/k; rm /vault/data/k")},
	})
}

func TestAdviceKeepsTheKubernetesSecretsEngine(t *testing.T) {
	text := edited(t, "[get, patch]}", "[get, patch]}\n  - {apiGroups: [''], resources: [serviceaccounts/token], verbs: [create]}")
	wantMessage(t, run(t, text, Options{}), Error, "ISO-07", "Kubernetes secrets engine")
}

func TestUnwritableFileIsLocatedAtTheSetting(t *testing.T) {
	text := edited(t, append(withShell("cp /vault/config/vault.hcl /tmp/own.hcl; exec vault server -config=/tmp/own.hcl"),
		"Escalation: false", "Escalation: false, readOnlyRootFilesystem: true")...)
	findings := run(t, text, Options{}).Findings
	if !slices.ContainsFunc(findings, func(f Finding) bool {
		return f.Check == "OPS-18" && strings.Contains(strings.Split(text, "\n")[f.Line-1], "readOnlyRootFilesystem")
	}) {
		t.Errorf("no finding is at readOnlyRootFilesystem:%s", describe(findings))
	}
}
