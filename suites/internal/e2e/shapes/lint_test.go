package shapes

import (
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	_ "github.com/vaultproof/vaultproof/suites"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
)

// warnsOnACluster reports whether a check fails only for an unencrypted connection of a Vault without TLS. A run leaves
// that to TLS-05, but in lint the acceptance of TLS-05 must not admit a new connection.
func warnsOnACluster(result *lint.Result, check string) bool {
	findings := slices.DeleteFunc(slices.Clone(result.Findings), func(f lint.Finding) bool { return f.Check != check })
	return len(findings) == 1 && len(findings[0].Related) == 0 && strings.HasPrefix(findings[0].Cause, "unencrypted-connection/")
}

// lint evaluates the manifests of the row's shape.
func (r row) lint(t *testing.T) *lint.Result {
	t.Helper()
	r.shape.Name, r.shape.Image = r.name, "hashicorp/vault:"+r.version
	text, err := r.shape.Manifests()
	if err != nil {
		t.Fatal(err)
	}
	set, err := manifest.Parse(r.name+".yaml", text)
	if err != nil {
		t.Fatal(err)
	}
	result, err := lint.Run(t.Context(), set, lint.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestLintAgreesWithTheRows(t *testing.T) {
	// The checks of the profile failover that have a static part. The rows state their results on a running Vault.
	failover := []string{"ACT-01", "ACT-02", "ACT-03", "OPS-19", "OPS-21"}
	for _, r := range rows {
		result := r.lint(t)
		var failed []string
		for _, c := range result.Checks {
			if c.Status == lint.Failed && !warnsOnACluster(result, c.ID) {
				failed = append(failed, c.ID)
			}
		}
		if r.lintFailures != "" && strings.Join(failed, " ") != r.lintFailures {
			t.Errorf("%s: lint fails %v, but the running Vault fails %s", r.name, failed, r.lintFailures)
		}
		want := expect.Checks(r.findings)
		if r.manual() {
			want = append(want, "OPS-19") // lint has no unseal keys
		}
		failed = slices.DeleteFunc(failed, func(id string) bool { return !slices.Contains(failover, id) })
		if !slices.Equal(failed, want) {
			t.Errorf("%s: in the profile failover, lint fails %v, but the row expects %v", r.name, failed, want)
		}
	}
}

func TestLintReportsTheCostsOfRoutingByReadiness(t *testing.T) {
	const budget, rollout = "pdb-counts-only-active-pod", "rollout-waits-for-standby"
	for _, rolling := range []bool{false, true} {
		r := row{name: "readiness", version: "1.21.4", shape: routedByReadiness(2)}
		r.shape.Operator = rolling
		findings := r.lint(t).Findings
		has := func(cause string) bool {
			return slices.ContainsFunc(findings, func(f lint.Finding) bool { return f.Cause == cause })
		}
		if !has(budget) {
			t.Errorf("no finding has the cause %s: %+v", budget, findings)
		}
		if has(rollout) != rolling {
			t.Errorf("with RollingUpdate %t, the cause %s is reported: %t", rolling, rollout, has(rollout))
		}
	}
}
