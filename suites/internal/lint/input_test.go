package lint

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

func TestDuplicatesAreReported(t *testing.T) {
	const budget = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: vault, namespace: vault}, spec: {maxUnavailable: 2, selector: {}}} # again"
	text := edited(t, "  replicas: 3", "  replicas: 4\n  replicas: 3 # again", "", budget)
	result := run(t, text, Options{})
	wantFinding(t, text, result, inputID, "replicas: 3 # again")
	wantFinding(t, text, result, inputID, budget)
	if failed := idsOf(result.checksWith(Failed)); failed != "ISO-09" {
		t.Errorf("failed checks are %q, want only that of the last definitions:%s", failed, describe(result.Findings))
	}
}

func TestRunDoesNotChangeTheManifests(t *testing.T) {
	text := edited(t, "", "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {a: b}}")
	set, want := parse(t, text), parse(t, text)
	if _, err := Run(t.Context(), set, Options{}); err != nil {
		t.Fatal(err)
	}
	for i, o := range set.Objects {
		if !reflect.DeepEqual(o.Object, want.Objects[i].Object) {
			t.Errorf("%s changed to %v", o, o.Object)
		}
	}
}

func TestSecondSealFails(t *testing.T) {
	text := edited(t, seal, seal+"\n    seal \"gcpckms\" {}")
	for _, opts := range []Options{{}, {Base: parse(t, validManifests)}} {
		result := run(t, text, opts)
		if wantFinding(t, text, result, "OPS-18", "seal"); result.Verdict != Failed {
			t.Errorf("verdict %s", result.Verdict)
		}
	}
}

func TestHeadlessServiceWithoutSelectorSelectsNoPod(t *testing.T) {
	result := run(t, edited(t, "  selector: {app: vault}\n", ""), Options{})
	for id, want := range map[string]Status{"OPS-11": Failed, "OPS-26": Blocked} {
		if got := result.check(id).Status; got != want {
			t.Errorf("%s is %s:%s", id, got, describe(result.Findings))
		}
	}
}

func TestDuplicateSettingByVersionAndVariable(t *testing.T) {
	for _, c := range []struct {
		version, allowed string
		want             Severity
		message          string
	}{
		{"1.20.4", "false", Warning, "Vault 1.21.0 and later"},
		{"1.21.4", "False", Error, "will fail to load"},
		{"1.21.4", "true", Warning, "Vault 2.0.4 and later"},
		{"2.0.3", "1", Warning, "Vault 2.0.4 and later"},
		{"2.0.4", "true", Error, "will fail to load"},
	} {
		variable := addEnv("{name: " + nextstart.AllowDuplicatesVariable + ", value: '" + c.allowed + "'}")
		result := run(t, edited(t, slices.Concat(addSetting(mlock), variable, []string{"vault:2.0.4", "vault:" + c.version})...), Options{})
		f := slices.DeleteFunc(result.Findings, func(f Finding) bool { return f.Check == "OPS-22" }) // 1.x is unmaintained
		if len(f) != 1 || f[0].Check != "OPS-18" || f[0].Severity != c.want || !strings.Contains(f[0].Message, c.message) {
			t.Errorf("%+v:%s", c, describe(f))
		}
	}
}

func TestEachDefectIsOneFinding(t *testing.T) {
	text := edited(t, append(addSetting(`max_lease_ttl = "week"`), `"kubernetes"`, `"k8s"`, "  name: vault\n  namespace", "  name: \"a\\nb\"\n  namespace")...)
	found := map[string]int{}
	result := run(t, text, Options{})
	for _, f := range result.Findings {
		if found[f.Check]++; f.Check == "OPS-17" && !strings.HasPrefix(f.Message, "pod a b-") {
			t.Errorf("a line break in a name split a finding: %q", f.Message)
		}
	}
	if found["OPS-17"] == 0 || found["OPS-18"] < 2 {
		t.Errorf("want a finding of OPS-17, and one of OPS-18 for each setting:%s", describe(result.Findings))
	}
}

func TestObjectForVaultInAnotherNamespaceIsNamed(t *testing.T) {
	object := func(version, kind, spec string) []string {
		return withObjects("{apiVersion: " + version + ", kind: " + kind + ", metadata: {name: a, namespace: openbao}, spec: {" + spec + "}}")
	}
	budget := object("policy/v1", "PodDisruptionBudget", "selector: {matchLabels: {app.kubernetes.io/name: openbao}}")
	runWorkloadCases(t, map[string]workloadCase{
		"budget":          {budget, inputID, "PodDisruptionBudget openbao/a is ignored"},
		"policy":          {object("networking.k8s.io/v1", "NetworkPolicy", "podSelector: {matchLabels: {app: vault}}"), inputID, "--namespace openbao"},
		"Service":         {object("v1", "Service", "selector: {app: vault}"), inputID, "Service openbao/a is ignored"},
		"other pods":      {edits: object("v1", "Service", "selector: {app: vault-secrets-operator}")},
		"with a workload": {edits: append(object("apps/v1", "Deployment", ""), budget...)},
	})
}
