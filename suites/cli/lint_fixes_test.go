package cli

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const chartDefaults = "server: {ha: {replicas: 3}}"

func lintValues(t *testing.T, values string, args ...string) string {
	t.Helper()
	file := writeFile(t, t.TempDir(), "values.yaml", values)
	return printed(t, append([]string{"lint", "--chart", "testdata/chart", "--release", "store", "-n", "prod", file}, args...)...)
}

func raftConfig(storage, more string) string {
	return fmt.Sprintf("server: {ha: {raft: {config: %q}}}", `disable_mlock = false
listener "tcp" { address = "[::]:8200" tls_disable = 1 }
storage "raft" { path = "/vault/data" `+storage+" }\n"+more)
}

var printedFile = regexp.MustCompile(`(?m)^# (fix-\w+\.yaml):.*\n(?:.+\n)+`)

func TestPrintedFixesPassInOneRound(t *testing.T) {
	for _, c := range []struct{ values, want string }{
		{chartDefaults, "global: {tlsDisable: false}"},
		{"server: {ha: {replicas: 4}}", "store-4]"},
		{"server: {statefulSet: {securityContext: {container: {capabilities: {drop: [ALL]}}}}}", "container: {allowPrivilegeEscalation: false"},
		{"server: {statefulSet: {securityContext: {pod: {runAsUser: 0, runAsNonRoot: false, fsGroup: 1000680000}}}}", "fsGroup: 1000680000"},
		{"server: {statefulSet: {securityContext: {container: {privileged: true, runAsUser: 0, capabilities: {add: [IPC_LOCK]}}}}}", "add: []"},
		{"server: {extraContainers: [{name: side, image: busybox}]}", "image: busybox"},
		{"server: {volumes: [{name: plugins, emptyDir: {}}], volumeMounts: [{name: plugins, mountPath: /plugins}]}", "{emptyDir: {}, name: plugins}"},
		{"server: {tolerations: [{key: spot, value: 'yes'}], networkPolicy: {enabled: true}}", `value: "yes"`},
		{raftConfig(`retry_join { leader_api_addr = "http://store-0.store-internal.prod.svc:8200" }`, `default_lease_ttl = "24h"`), `"24h"`},
		{raftConfig(`retry_join { auto_join = "provider=k8s namespace=prod" auto_join_scheme = "http" }`, ""), "verbs: [list]"},
	} {
		got := lintValues(t, c.values, "-v")
		var files []string
		for _, m := range printedFile.FindAllStringSubmatch(got, -1) {
			files = append(files, writeFile(t, t.TempDir(), m[1], m[0]))
		}
		after := lintValues(t, c.values, files...)
		if !strings.Contains(got, c.want) || !strings.Contains(after, "0 errors, 0 warnings") || printedFile.MatchString(after) {
			t.Fatalf("%s: want %q in the fix, and no finding after it:\n%s\n%s", c.values, c.want, got, after)
		}
		if c.values == chartDefaults {
			regression := writeFile(t, t.TempDir(), "more.yaml", "server: {service: {publishNotReadyAddresses: true}}")
			short, long := lintValues(t, c.values, append(files, regression)...), lintValues(t, c.values)
			if !strings.Contains(short, "server:\n  service: {publishNotReadyAddresses: false}") || !strings.Contains(long, "add -v") {
				t.Errorf("without -v, want only a short fix printed:\n%s\n%s", short, long)
			}
		}
	}
}

func TestPrintedFixesOmitCredentials(t *testing.T) {
	for _, values := range []string{
		raftConfig("", "# hunter2\nseal \"transit\" { address = \"https://a:hunter2@example.test\" token = \"hunter2\" }"),
		"server: {extraContainers: [{name: side, image: busybox, args: [hunter2], env: [{name: A, value: hunter2}]}]}",
	} {
		for _, format := range []string{"text", "json", "markdown"} {
			if got := lintValues(t, values, "-v", "-o", format); strings.Contains(got, "hunter2") || !strings.Contains(got, "UNCHANGED") {
				t.Errorf("want a placeholder for each credential:\n%s", got)
			}
		}
	}
}

func TestAcceptedFindingsGetNoFix(t *testing.T) {
	accepted := filepath.Join(t.TempDir(), "accepted.yaml")
	lintValues(t, chartDefaults, "--write-accepted", accepted)
	if got := lintValues(t, chartDefaults, "-v", "--accepted", accepted); printedFile.MatchString(got) {
		t.Error(got)
	}
}

func TestLintOfChartValues(t *testing.T) {
	const release = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: vault}, spec: {chart: {spec: {chart: vault}}, values: %s}}"
	const umbrella = "vault: {server: {dataStorage: {enabled: false}}}"
	for _, c := range [][]string{
		{chartDefaults, "global.tlsDisable", "ISO-06: peers", "unseal -migrate"},
		{`server: {ha: {replicas: "${N}"}}`, "has the placeholder ${N}", "3 replicas"},
		{umbrella, "error OPS-21"},
		{`server: {config: "ui = true"}`, "server.config is unused"},
		{`server: {ha: {replicas: "4"}}`, "server.ha.replicas has another type"},
		{"server: {extraContainers: [{name: side, image: busybox}]}", "server.extraContainers"},
		{fmt.Sprintf(release, "{server: {dataStorage: {size: '${SIZE:=5Gi}'}}}"), "were used: SIZE"},
		{fmt.Sprintf(release, "{server: {ha: {replicas: '${COUNT:=2}'}}}"), "2 replicas", "OPS-10"},
	} {
		got := strings.Join(strings.Fields(lintValues(t, c[0], "-v", "--fail-on", "data")), " ")
		for _, want := range c[1:] {
			if !strings.Contains(got, want) {
				t.Errorf("%s: want %q in:\n%s", c[0], want, got)
			}
		}
	}
	if got := lintValues(t, umbrella, writeFile(t, t.TempDir(), "flat.yaml", chartDefaults)); !strings.Contains(got, "flat.yaml:1: warning manifests") {
		t.Errorf("want a warning about the values that the umbrella chart ignores:\n%s", got)
	}
}
