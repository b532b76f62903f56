package shapes

import (
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/manifest"
	_ "github.com/vaultproof/vaultproof/suites"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
)

// lintFailures lists, by row, the checks with a static part that fail on the running Vault, without those that another
// check blocks. TestChecksWithoutFaults verifies the lists.
var lintFailures = map[string]string{
	"chart-kms":            "ACT-03 ISO-03 ISO-04 ISO-05 ISO-07 ISO-09 TLS-05",
	"chart-manual":         "ISO-03 ISO-04 ISO-05 ISO-07 ISO-09 OPS-19 TLS-05",
	"chart-script-cronjob": "ISO-03 ISO-04 ISO-05 ISO-07 ISO-09 TLS-05",
	"chart-tls":            "ISO-02 ISO-04 ISO-05 ISO-07 ISO-09 TLS-05 TLS-08",
	"single-file":          "ISO-04 ISO-05 TLS-05",
	"external":             "ISO-03 ISO-04 ISO-05 ISO-09 TLS-05",
	"operator":             "ISO-03 ISO-04 ISO-05 ISO-07 ISO-09 TLS-08",
}

// warnsOnACluster reports whether a check fails only for an unencrypted connection of a Vault without TLS. A run leaves
// that to TLS-05, but in lint the acceptance of TLS-05 must not admit a new connection.
func warnsOnACluster(c lint.Check) bool {
	return c.ID == "ISO-13" && strings.Contains(c.Reason, "over the network unencrypted")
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
		var failed []string
		for _, c := range r.lint(t).Checks {
			if c.Status == lint.Failed && !warnsOnACluster(c) {
				failed = append(failed, c.ID)
			}
			reason, fails := r.findings[c.ID]
			fails = fails || c.ID == "OPS-19" && r.unseal // there the run itself unseals the pods
			if slices.Contains(failover, c.ID) && (fails != (c.Status == lint.Failed) || !strings.Contains(c.Reason, reason)) {
				t.Errorf("%s: %s is %s (%s), but the row expects the findings %v", r.name, c.ID, c.Status, c.Reason, r.findings)
			}
		}
		if want, listed := lintFailures[r.name]; listed && strings.Join(failed, " ") != want {
			t.Errorf("%s: lint fails %v, but the running Vault fails %s", r.name, failed, want)
		}
	}
}
