package upgrade

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

const chartStorage = "storage \"raft\" {\n  path = \"/vault/data\"\n}\n"

// chartVault has the defaults of HashiCorp's Helm chart: no TLS, no audit device and no added capability.
func chartVault(edits ...func(*facts)) *facts {
	f := &facts{
		container: "vault", version: "1.21.4", address: "10.0.0.1",
		config: map[string]string{"vault-config/vault.hcl": "disable_mlock = true\n" + chartStorage + "seal \"transit\" {\n}\n"},
		unread: map[part]string{partRecords: "no audit device"},
		pod: corev1.PodSpec{
			SecurityContext: &corev1.PodSecurityContext{RunAsUser: new(int64(100))},
			Volumes: []corev1.Volume{{Name: "config",
				ConfigMap: &corev1.ConfigMapVolumeSource{Name: "vault-config"}}},
			Containers: []corev1.Container{{
				Name: "vault", Command: []string{"/bin/sh", "-ec"}, Args: []string{"/usr/local/bin/docker-entrypoint.sh vault server"},
				Env:             []corev1.EnvVar{variable("SKIP_SETCAP", "true")},
				VolumeMounts:    []corev1.VolumeMount{{Name: "config", MountPath: "/vault/config"}},
				SecurityContext: &corev1.SecurityContext{AllowPrivilegeEscalation: new(false)},
			}},
		},
	}
	for _, edit := range edits {
		edit(f)
	}
	return f
}

func configured(text string) func(*facts) {
	return func(f *facts) { f.config["vault-config/vault.hcl"] = text }
}

func environment(variables ...corev1.EnvVar) func(*facts) {
	return func(f *facts) { f.pod.Containers[0].Env = variables }
}

func addIPCLock(f *facts) {
	f.vault().SecurityContext.Capabilities = &corev1.Capabilities{Add: []corev1.Capability{"IPC_LOCK"}}
}

func asRoot(f *facts) { f.vault().SecurityContext.RunAsUser = new(int64(0)) }

func bypassEntrypoint(f *facts) { f.pod.Containers[0].Args = []string{"exec vault server"} }

func blockers(r *Result) (ids []string) {
	for _, f := range r.Findings {
		if f.Effect.Blocks() {
			ids = append(ids, f.ID)
		}
	}
	return ids
}

func printed(t *testing.T, r *Result) string {
	t.Helper()
	var out strings.Builder
	if err := report.VerboseSummary(&out, r.Report()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func statusOf(r *Result, id string) report.Status {
	for _, c := range r.Report().Checks {
		if c.ID == id {
			return c.Status
		}
	}
	return ""
}

func builtInChanges(t *testing.T) []Change {
	t.Helper()
	changes, err := Changes("")
	if err != nil {
		t.Fatal(err)
	}
	return changes
}

func TestImageChangesWithoutATestPod(t *testing.T) {
	mlockOn := configured("disable_mlock = false\n" + chartStorage)
	for name, c := range map[string]struct {
		facts    *facts
		to, want string // the only blocking finding
	}{
		"chart defaults to 2.0.0":      {chartVault(), "2.0.0", ""},
		"chart defaults to 2.0.1":      {chartVault(), "2.0.1", "image-ipc-lock"},
		"chart defaults to 2.0.4":      {chartVault(), "2.0.4", ""},
		"IPC_LOCK":                     {chartVault(addIPCLock), "2.0.1", ""},
		"privileged":                   {chartVault(func(f *facts) { f.vault().SecurityContext.Privileged = new(true) }), "2.0.1", ""},
		"root with SKIP_SETCAP":        {chartVault(asRoot), "2.0.1", "image-ipc-lock"},
		"root removes the capability":  {chartVault(asRoot, environment()), "2.0.1", ""},
		"setcap, despite IPC_LOCK":     {chartVault(addIPCLock, environment()), "2.0.0", "image-capability"},
		"setcap as root":               {chartVault(asRoot, environment()), "2.0.0", ""},
		"setcap is never called":       {chartVault(bypassEntrypoint, environment()), "2.0.0", ""},
		"mlock to 2.0.1":               {chartVault(addIPCLock, mlockOn), "2.0.1", ""},
		"mlock to 2.0.4":               {chartVault(addIPCLock, mlockOn), "2.0.4", "image-mlock"},
		"mlock to 1.21.7":              {chartVault(addIPCLock, mlockOn), "1.21.7", "image-mlock"},
		"mlock by default":             {chartVault(addIPCLock, configured(`storage "consul" {}`)), "2.0.4", "image-mlock"},
		"mlock enabled by variable":    {chartVault(addIPCLock, environment(variable(mlockVariable, "false"))), "2.0.4", "image-mlock"},
		"mlock disabled by variable":   {chartVault(addIPCLock, mlockOn, environment(variable(mlockVariable, "1"))), "2.0.4", ""},
		"mlock disabled in JSON":       {chartVault(addIPCLock, configured(`{"disable_mlock": "true", "storage": {"file": {"path": "/d"}}}`)), "2.0.4", ""},
		"mlock disabled in other file": {chartVault(addIPCLock, mlockOn, func(f *facts) { f.config["a/a.hcl"] = "disable_mlock = true" }), "2.0.4", ""},
		"mlock as root":                {chartVault(addIPCLock, mlockOn, asRoot, bypassEntrypoint), "2.0.4", ""},
		"mlock within the rlimit":      {chartVault(mlockOn, func(f *facts) { f.runsWithoutIPCLock = true }), "2.0.4", ""},
	} {
		r, want := judged(t, c.facts, "1.21.1", c.to), report.No
		if c.want == "" {
			want = report.Go
		}
		if got := strings.Join(blockers(r), " "); got != c.want || r.Report().Answer() != want {
			t.Errorf("%s: %s with findings %q, want %s with %q", name, r.Report().Answer(), got, want, c.want)
		}
	}
}

func TestTestPodOverrulesTheList(t *testing.T) {
	started, exited := TestPodResult{Version: "2.0.1", Taken: 1}, TestPodResult{Refused: []Hit{{Where: "the test pod", What: "Vault exited during startup"}}}
	rejected := TestPodResult{Version: "2.0.1", Refused: []Hit{{Where: "audit device file", What: "invalid mode"}}}
	executable := func(f *facts) {
		f.audit = map[string]*api.Audit{"file/": {Type: "file", Options: map[string]string{"mode": "0755"}}}
	}
	for name, c := range map[string]struct {
		facts               *facts
		from, to            string
		testPod             TestPodResult
		want                report.Answer
		findings, overruled string
	}{
		"a build without the file capability": {chartVault(), "1.21.4", "2.0.1", started, report.Go, "", "image-ipc-lock"},
		"the official image":                  {chartVault(), "1.21.4", "2.0.1", exited, report.No, "image-ipc-lock", ""},
		"no test pod":                         {chartVault(), "1.21.4", "2.0.1", TestPodResult{Untried: "no node"}, report.No, "image-ipc-lock", ""},
		"a failure that is not listed":        {chartVault(), "1.21.4", "2.0.4", exited, report.No, "", ""},
		"a high memlock limit":                {chartVault(addIPCLock, configured("disable_mlock = false\n"+chartStorage)), "1.21.4", "2.0.4", started, report.Go, "", "image-mlock"},
		"an audit device that was accepted":   {chartVault(executable), "1.20.0", "1.20.4", started, report.Go, "", "audit-mode"},
		"an audit device that was rejected":   {chartVault(executable), "1.20.0", "2.0.1", rejected, report.No, "audit-mode", "image-ipc-lock"},
		"a duplicate that the test pod lacks": {
			chartVault(configured("disable_mlock = true\n" + chartStorage + "seal \"transit\" {\n  key_name = \"a\"\n  key_name = \"b\"\n}\n")),
			"1.20.4", "1.21.4", started, report.No, "duplicate-settings", "",
		},
		"an address, which the test pod does not disprove": {
			chartVault(environment(variable("VAULT_API_ADDR", "http://fd00::1:8200"))), "1.21.4", "2.0.4", started, report.No, "unbracketed-address", "",
		},
		"a defect that needs data": {chartVault(), "1.18.5", "1.19.0", started, report.No, "unasked-rotations", ""},
	} {
		r := &Result{Image: "example.com/vault:" + c.to, TestPod: &c.testPod}
		r.tested = testedFacts(&target.Target{}, mounting(c.facts, nil), r)
		r.classifyAll(builtInChanges(t), c.facts, version.MustParseGeneric(c.from), version.MustParseGeneric(c.to))
		overruled := strings.Join(blockers(&Result{Findings: r.Overruled}), " ")
		if findings := strings.Join(blockers(r), " "); r.Report().Answer() != c.want || findings != c.findings || overruled != c.overruled {
			t.Errorf("%s: %s with findings %q and overruled %q, want %s with %q and %q", name, r.Report().Answer(), findings, overruled, c.want, c.findings, c.overruled)
		}
		if out := printed(t, r); c.overruled != "" && (!strings.Contains(out, "- "+c.overruled+": ") || statusOf(r, c.overruled) != report.Passed) {
			t.Errorf("%s: %s is %s in the report, and the output is:\n%s", name, c.overruled, statusOf(r, c.overruled), out)
		}
	}
}

func TestMissingAuditDeviceIsAManualCheck(t *testing.T) {
	r := judged(t, chartVault(), "1.19.3", "2.0.2")
	_, manual, _ := strings.Cut(printed(t, r), "Not checked:")
	if r.Report().Answer() != report.Go || len(r.Unread) > 0 || strings.Count(manual, "audit records could not be searched: no audit device") != 2 {
		t.Errorf("want GO with odd-paths and token-counters as manual checks:\n%s", printed(t, r))
	}
	if r.accepted = []report.Acceptance{{Check: "odd-paths", Owner: "ops", Reason: "no audit device", Until: "2999-12-31"}}; r.Report().Answer() != report.Go {
		t.Errorf("%s with an accepted manual check: %q", r.Report().Answer(), r.Report().Reasons)
	}
}

func TestChangesThatASearchCannotRuleOut(t *testing.T) {
	mounted := func(kind string) func(*facts) {
		return func(f *facts) { f.mounts = map[string]mount{"auth/corp/": {Type: kind}} }
	}
	audited := func(f *facts) { delete(f.unread, partRecords) }
	for name, c := range map[string]struct {
		facts        *facts
		from, to, id string
		want         report.Status
	}{
		"clean audit records":  {chartVault(audited), "1.21.4", "2.0.2", "odd-paths", report.Skipped},
		"an odd request":       {chartVault(audited, func(f *facts) { f.odd = []string{"a//b"} }), "1.21.4", "2.0.2", "odd-paths", report.Failed},
		"redirected again":     {chartVault(audited, func(f *facts) { f.odd = []string{"a//b"} }), "1.21.4", "2.0.3", "odd-paths", ""},
		"headers, community":   {chartVault(), "1.21.4", "2.0.1", "large-tokens", report.Skipped},
		"LDAP":                 {chartVault(mounted("ldap")), "1.18.5", "1.19.3", "ldap-dn-search", report.Skipped},
		"LDAP in a namespace":  {chartVault(func(f *facts) { f.below = []*facts{chartVault(mounted("ldap"))} }), "1.18.5", "1.19.3", "ldap-dn-search", report.Skipped},
		"unreadable mounts":    {chartVault(func(f *facts) { f.unread[partMounts] = "denied" }), "1.18.5", "1.19.3", "ldap-dn-search", report.Skipped},
		"PKI":                  {chartVault(func(f *facts) { f.mounts = map[string]mount{"ca/": {Type: "pki"}} }), "1.20.4", "1.21.1", "sign-verbatim-ca", report.Skipped},
		"no PKI":               {chartVault(), "1.20.4", "1.21.1", "sign-verbatim-ca", report.Passed},
		"lowercase, 1.19":      {chartVault(), "1.19.22", "1.19.23", "lowercase-names", report.Passed},
		"no LDAP":              {chartVault(mounted("azure")), "1.18.5", "1.19.3", "ldap-dn-search", report.Passed},
		"Azure":                {chartVault(mounted("azure")), "1.19.0", "1.19.3", "strict-azure", report.Skipped},
		"no Azure":             {chartVault(), "1.19.0", "1.19.3", "strict-azure", report.Passed},
		"auto_join":            {chartVault(configured(`storage "raft" { retry_join { auto_join = "provider=aws region=eu-west-1" } }`)), "1.19.4", "1.19.8", "aws-auto-join", report.Skipped},
		"no auto_join":         {chartVault(), "1.19.4", "1.19.8", "aws-auto-join", report.Passed},
		"auto_join, fixed":     {chartVault(), "1.19.4", "1.20.3", "aws-auto-join", ""},
		"seal wrap":            {chartVault(func(f *facts) { f.version = "1.19.19+ent" }), "1.19.19", "2.0.2", "sealwrap-raft-quorum-failures", report.Skipped},
		"seal wrap, community": {chartVault(), "1.16.3", "2.0.2", "sealwrap-raft-quorum-failures", report.Passed},
	} {
		if got := statusOf(judged(t, c.facts, c.from, c.to), c.id); got != c.want {
			t.Errorf("%s: %s is %q, want %q", name, c.id, got, c.want)
		}
	}
}

func TestFixNamesAnUnaffectedRelease(t *testing.T) {
	release := regexp.MustCompile(`\d+\.\d+\.\d+`)
	for _, c := range builtInChanges(t) {
		named := release.FindAllString(c.Fix, -1)
		if len(c.Gone) > 0 && (len(named) == 0 || slices.ContainsFunc(named, func(v string) bool { return !vaultversion.Has(version.MustParseGeneric(v), c.Gone) })) {
			t.Errorf("%s is fixed in %v, but its fix is %q", c.ID, c.Gone, c.Fix)
		}
	}
}

func TestBlindSpots(t *testing.T) {
	const vault, bao = target.ProductVault, target.ProductOpenBao
	for _, c := range []struct {
		product, from, toProduct, to string
		want                         report.Answer
		text                         string
	}{
		{bao, "2.4.4", bao, "2.5.0", report.CannotTell, "from OpenBao 2.4.4 to OpenBao 2.5.0"},
		{bao, "2.0.0", bao, "2.0.1", report.CannotTell, "does not cover OpenBao"}, // not Vault's image-ipc-lock
		{vault, "1.14.1", bao, "2.0.1", report.CannotTell, "from Vault 1.14.1 to OpenBao 2.0.1"},
		{bao, "2.4.4", bao, "2.4.4", report.Go, "GO"},
		{vault, "1.15.6", vault, "1.16.3", report.CannotTell, "starts at Vault 1.16, and this Vault runs 1.15.6"},
		{vault, "1.15.6", vault, "2.0.1", report.No, "image-ipc-lock"},
		{vault, "1.16.0", vault, "1.16.3", report.Go, "GO"},
		{vault, "2.1.2", vault, "2.2.5", report.Go, "GO"},
		{vault, "2.1.2", vault, "2.3.0", report.CannotTell, "ends at Vault 2.2, and the new version is 2.3.0"},
	} {
		r := &Result{Product: c.product, ToProduct: c.toProduct, From: c.from, To: c.to, TestPod: &TestPodResult{Version: c.to}, Ended: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)}
		r.classifyAll(builtInChanges(t), chartVault(), version.MustParseGeneric(c.from), version.MustParseGeneric(c.to))
		if out := printed(t, r); r.Report().Answer() != c.want || !strings.Contains(out, c.text) {
			t.Errorf("want %s and %q in:\n%s", c.want, c.text, out)
		}
		if c.want != report.CannotTell {
			continue
		}
		if r.accepted = []report.Acceptance{{Check: unlistedID, Owner: "ops", Reason: "rehearsed", Until: "2026-12-31"}}; r.Report().Answer() != report.Go {
			t.Errorf("%s to %s: %s after the blind spot was accepted", c.from, c.to, r.Report().Answer())
		}
		if r.TestPod.Refused = []Hit{{Where: "the test pod", What: "Vault exited during startup"}}; r.Report().Answer() != report.No {
			t.Errorf("%s to %s: %s after the test pod failed", c.from, c.to, r.Report().Answer())
		}
	}
}

func TestCustomChangesApplyToOpenBao(t *testing.T) {
	file := filepath.Join(t.TempDir(), "changes.yaml")
	const text = `- {id: ours, title: a, introduced: [2.5.0], effect: start, look: every-vault, mend: b, source: "https://example.org", seen: 2026-12-01}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	changes, err := Changes(file)
	if err != nil {
		t.Fatal(err)
	}
	r := &Result{Product: target.ProductOpenBao, ToProduct: target.ProductOpenBao}
	r.classifyAll(changes, chartVault(), version.MustParseGeneric("2.4.4"), version.MustParseGeneric("2.5.0"))
	if got := blockers(r); !slices.Equal(got, []string{"ours"}) {
		t.Errorf("findings %q, want the one from the file", got)
	}
}

func TestCoverageMatchesTheList(t *testing.T) {
	var all []*version.Version
	for _, c := range builtInChanges(t) {
		for _, release := range c.Introduced {
			v := version.MustParseGeneric(release)
			all = append(all, version.MajorMinor(v.Major(), v.Minor()))
		}
	}
	outside := func(v *version.Version) bool { return v.LessThan(oldestListed) || newestListed.LessThan(v) }
	if slices.ContainsFunc(all, outside) || !slices.ContainsFunc(all, oldestListed.EqualTo) || !slices.ContainsFunc(all, newestListed.EqualTo) {
		t.Errorf("coverage.go claims %s to %s, but changes.yaml has %v", oldestListed, newestListed, all)
	}
}

func TestProductIn(t *testing.T) {
	const vault, bao = target.ProductVault, target.ProductOpenBao
	for _, c := range []struct{ image, running, current, want string }{
		{"quay.io/openbao/openbao:2.5.0", "hashicorp/vault:1.14.1", vault, bao},
		{"hashicorp/vault:2.0.4", "quay.io/openbao/openbao:2.4.4", bao, vault},
		{"mirror.example.com/vault:2.5.0", "example.com/vault:2.4.4", bao, bao},
		{"example.com/secrets:2.5.0", "quay.io/openbao/openbao:2.4.4", bao, bao},
		{"openbao.example.com/vault-enterprise:2.0.4-ent", "hashicorp/vault:1.21.4", vault, vault},
	} {
		if got := productIn(c.image, c.running, c.current); got != c.want {
			t.Errorf("%s after %s: %s, want %s", c.image, c.running, got, c.want)
		}
	}
}
