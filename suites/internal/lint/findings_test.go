package lint

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testaccepted"
)

// recordedFindings writes the findings of manifests as --write-accepted does.
func recordedFindings(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "accepted.yaml")
	if _, err := report.WriteAccepted(path, run(t, text, Options{}).Report(), time.Now()); err != nil {
		t.Fatal(err)
	}
	return testaccepted.Review(t, path)
}

// outline returns the severity and the check of each finding, and the checks of its related ones.
func outline(r *Result) string {
	var all []string
	for _, f := range r.Findings {
		line := string(f.Severity) + " " + f.Check
		for _, related := range f.Related {
			line += "+" + related.Check
		}
		all = append(all, line)
	}
	return strings.Join(all, ", ")
}

func plainListener(address string) []string {
	return addSetting("listener \"tcp\" {\n      address = \"" + address + "\"\n      tls_disable = true\n    }")
}

func secondIngress(name string) []string {
	return []string{"", "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: " + name + ", annotations: {" + reencrypted + "}}, spec: {tls: [{secretName: public}], " +
		"rules: [{host: " + name + ".example.com, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: vault-active, port: {number: 8200}}}}]}}]}}"}
}

func TestAcceptanceDoesNotHideANewProblem(t *testing.T) {
	for name, c := range map[string]struct {
		accepted, added []string
		want            string
	}{
		"cause":      {[]string{"AlwaysAllow", "IfHealthyBudget"}, []string{"maxUnavailable: 1", "maxUnavailable: 3"}, "maxUnavailable is 3"},
		"object":     {secondIngress("first"), secondIngress("second"), "Ingress vault/second"},
		"listener":   {plainListener("127.0.0.1:8100"), plainListener("127.0.0.1:8300"), "127.0.0.1:8300"},
		"setting":    {addListener("telemetry { unauthenticated_metrics_access = true }"), addSetting("raw_storage_endpoint = true"), "raw_storage_endpoint"},
		"permission": {[]string{"verbs: [get, patch]", "verbs: [get, patch, create, list]", "resourceNames: [vault-0, vault-1, vault-2], ", ""}, []string{"resources: [pods]", "resources: [pods, secrets]"}, "secrets"},
		"capability": {[]string{"allowPrivilegeEscalation: false", "allowPrivilegeEscalation: true"}, []string{"drop: [ALL]", "drop: [ALL], add: [SYS_ADMIN]"}, "SYS_ADMIN"},
	} {
		t.Run(name, func(t *testing.T) {
			before := edited(t, c.accepted...)
			opts := Options{Accepted: recordedFindings(t, before), Base: parse(t, before)}
			if result := run(t, before, opts); result.Verdict != Passed || result.Count(Accepted) != 1 || result.Findings[0].introduced() {
				t.Fatalf("the recorded findings are not accepted:%s", describe(result.Findings))
			}
			result := run(t, edited(t, slices.Concat(c.accepted, c.added)...), opts)
			if f := result.Findings[0]; result.Count(Error) != 1 || !strings.Contains(f.Message, c.want) || !f.introduced() {
				t.Errorf("want one new error with %q:%s", c.want, describe(result.Findings))
			}
		})
	}
}

func TestAcceptanceWithoutCause(t *testing.T) {
	result := run(t, edited(t, "AlwaysAllow", "IfHealthyBudget", "maxUnavailable: 1", "maxUnavailable: 3"), Options{Accepted: acceptedFile(t, "ISO-09", "2999-01-01")})
	if got := outline(result); got != "accepted ISO-09, accepted ISO-09" || !strings.Contains(written(t, result.WriteText), "names no cause for ISO-09") {
		t.Errorf("got %s, with the notes %q", got, result.Notes)
	}
}

func TestOneCauseIsOneFinding(t *testing.T) {
	for want, edits := range map[string][]string{
		"error TLS-01+TLS-02":               secondIngress("first"),
		"error TLS-01+TLS-01+TLS-02+TLS-02": slices.Concat(secondIngress("first"), secondIngress("second")),
		"error ACT-03+ISO-09":               {"exec: {command: [vault, status]}", "exec: {command: [\"true\"]}", "", "{apiVersion: v1, kind: Service, metadata: {name: all}, spec: {selector: {app: vault}, ports: [{port: 8200}]}}"},
		"error OPS-18+OPS-11+OPS-26":        {listener, `address = "127.0.0.1:8200"`},
		"error OPS-11+ACT-03+OPS-26":        {"selector: {app: vault}", "selector: {app: other}"},
		"error ISO-05+ISO-06":               {"podSelector: {matchLabels: {app: vault}}", "podSelector: {matchLabels: {app: other}}"},
		"error TLS-05+TLS-05+TLS-05+TLS-02": slices.Concat(withoutTLS(), secondIngress("first"), []string{reencrypted, ""}),
		"error TLS-05+TLS-05":               slices.Concat(plainListener("127.0.0.1:8100"), plainListener("127.0.0.1:8300")),
	} {
		if got := outline(run(t, edited(t, edits...), Options{})); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestFindingWithAnOldAndANewCauseIsListedOnce(t *testing.T) {
	old := []string{"allowPrivilegeEscalation: false", "allowPrivilegeEscalation: true"}
	result := run(t, edited(t, append(old, "drop: [ALL]", "drop: []")...), Options{Base: parse(t, edited(t, old...))})
	if got := outline(result); got != "error ISO-04+ISO-04" || !result.Findings[0].introduced() {
		t.Errorf("got %s:%s", got, describe(result.Findings))
	}
}

func TestOnlyIntroduced(t *testing.T) {
	old := []string{"allowPrivilegeEscalation: false", "allowPrivilegeEscalation: true", "vault:2.0.4", "vault:2.0.3"}
	for want, change := range map[string][]string{
		"warning ISO-04":                  {"vault:2.0.3", "vault:2.0.4"},
		"error ISO-09, warning ISO-04":    {"maxUnavailable: 1", "maxUnavailable: 2"},
		"error downgrade, warning ISO-04": {"vault:2.0.3", "vault:2.0.2"},
		"error ISO-04+ISO-04":             {"drop: [ALL]", "drop: []"},
	} {
		result := run(t, edited(t, slices.Concat(old, change)...), Options{Base: parse(t, edited(t, old...)), OnlyIntroduced: true})
		if got := outline(result); got != want || (result.Verdict == Failed) != strings.HasPrefix(want, "error") {
			t.Errorf("got %s with %s, want %s", result.Verdict, got, want)
		}
	}
}

func TestFailOn(t *testing.T) {
	// A missing safeguard in a MUST check, and the risk of an outage in a SHOULD check.
	text := edited(t, "nodeSelector: {dedicated: vault}", "", "DoNotSchedule", "ScheduleAnyway")
	for risk, want := range map[Risk]string{
		"":          "warning ISO-03, error ISO-01",
		"data":      "warning ISO-03, warning ISO-01",
		"outage":    "error ISO-03, warning ISO-01",
		"exposure":  "error ISO-03, warning ISO-01",
		"safeguard": "error ISO-03, error ISO-01",
	} {
		if result := run(t, text, Options{FailOn: risk}); outline(result) != want || (result.Verdict == Passed) != (risk == "data") {
			t.Errorf("--fail-on %s: %s with %s, want %s", risk, result.Verdict, outline(result), want)
		}
	}
}

func TestOrderOfRisks(t *testing.T) {
	edits := slices.Concat(withoutTLS(), []string{"nodeSelector: {dedicated: vault}", "", "maxUnavailable: 1", "maxUnavailable: 2", `path = "/vault/data"`, `path = "/tmp/data"`})
	if got, want := outline(run(t, edited(t, edits...), Options{})), "error OPS-21, error ISO-09, error TLS-05+TLS-05, error ISO-01"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestUnseenConfiguration(t *testing.T) {
	const initContainer = "      initContainers:\n        - {name: fetch, image: example/fetch, volumeMounts: [{name: config, mountPath: /out}], " +
		"securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}\n"
	for name, c := range map[string]struct {
		edits []string
		want  string
	}{
		"absent Secret":  {[]string{"configMap: {name: vault-config}", "secret: {secretName: elsewhere}"}, "cause: configuration-not-in-input, object: Secret elsewhere"},
		"absent part":    {[]string{"-config=/vault/config]", "-config=/vault/config, -config=/vault/tls/seal.hcl]"}, "object: Secret vault-tls"},
		"init container": {[]string{"configMap: {name: vault-config}", "emptyDir: {}", containers, initContainer + containers}, "written at run time by init container fetch"},
		"CSI volume":     {[]string{"configMap: {name: vault-config}", "csi: {driver: example.com}"}, "cause: configuration-written-at-run-time"},
	} {
		t.Run(name, func(t *testing.T) {
			text := edited(t, c.edits...)
			result := run(t, text, Options{FailOn: "data"})
			result.Verbose = true
			if got := written(t, result.WriteText); result.Verdict != Failed || result.Count(Error) != 1 || !result.Findings[0].unseen() || !strings.Contains(got, c.want) {
				t.Errorf("want only an error with %q:\n%s", c.want, got)
			}
			if status := result.check("TLS-05").Status; status != NotChecked {
				t.Errorf("TLS-05 is %s", status)
			}
			result = run(t, edited(t, append(c.edits, "DoNotSchedule", "ScheduleAnyway")...), Options{Accepted: recordedFindings(t, text)})
			if got := outline(result); result.Verdict != Passed || got != "accepted manifests, warning ISO-03" {
				t.Errorf("once accepted: %s with %s", result.Verdict, got)
			}
		})
	}
}

func TestNamespaceElsewhere(t *testing.T) {
	const hint = "kubectl --context CONTEXT get namespace vault"
	for want, edits := range map[string][]string{
		"":               {"kind: Namespace\nmetadata:\n  name: vault", "kind: Namespace\nmetadata:\n  name: other"},
		"warning ISO-04": {"enforce: restricted", "enforce: baseline"},
	} {
		result := run(t, edited(t, edits...), Options{})
		if got := outline(result); got != want || strings.Contains(strings.Join(result.Notes, "\n"), hint) != (want == "") {
			t.Errorf("got %q, want %q; notes: %q", got, want, result.Notes)
		}
	}
}
