//go:build e2e

package shapes

import (
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
)

// hiddenStateChecks look for outages that have not happened yet: the next start, clients, expiry and keys.
var hiddenStateChecks = strings.Fields(`BOOT-08 ISO-11 ISO-12 OPS-15 OPS-16 OPS-18 OPS-22 OPS-23 OPS-24 OPS-25 OPS-26 OPS-27
	OPS-28 OPS-29 OPS-30 OPS-31 OPS-32 OPS-33 OPS-34 OPS-35 OPS-36 OPS-37 OPS-38`)

// networkChecks start probe pods, which is slow. Their results do not depend on the shape, and the tests plain and
// foreign verify them.
var networkChecks = []string{"ISO-05", "ISO-06"}

// hiddenState returns the results of hiddenStateChecks. Only the backup check may fail, and each warning must be true of the shape.
func (r row) hiddenState() (results []expect.Result) {
	// No shape has a backup or an audit device, and the run uses the initial root token.
	warnings := map[string]string{"OPS-38": "no audit device", "BOOT-08": "root token"}
	if slices.Contains([]shape.Unsealer{shape.Sidecar, shape.CronJob, shape.PostStart}, r.shape.Unsealer) {
		warnings["ISO-11"] = "vault-keys"
	}
	if strings.HasPrefix(r.version, "1.") { // it is no longer maintained
		warnings["OPS-22"] = r.version
	}
	if r.shape.InitConfig {
		warnings["OPS-18"] = "write-config"
	}
	if r.shape.ManualJoin {
		warnings["OPS-26"] = "retry_join"
	}
	for _, id := range hiddenStateChecks {
		switch name, warns := warnings[id]; {
		case id == "OPS-36":
			results = append(results, expect.Fails(id, "no-backup"))
		case warns:
			results = append(results, expect.Warns(id, name))
		default:
			results = append(results, expect.Silent(id))
		}
	}
	return results
}

// verifyWithoutFaults runs hiddenStateChecks, and the checks that lint evaluates. Those must agree with lint.
func (r row) verifyWithoutFaults(t *testing.T, run command) {
	linted := r.lint(t)
	static := slices.DeleteFunc(slices.Clone(linted.Checks), func(c lint.Check) bool {
		return c.Status == lint.NotChecked || c.Status == lint.NotApplicable || slices.Contains(networkChecks, c.ID)
	})
	ids := slices.Clone(hiddenStateChecks)
	for _, c := range static {
		ids = append(ids, c.ID)
	}
	slices.Sort(ids)
	// The checks need all permissions, and lint is not given the unseal keys either.
	live, _ := run.execute(t, "no-faults", slices.Concat(run.admin, []string{"--profile", "any", "--run-checks", strings.Join(slices.Compact(ids), ",")}))
	if err := expect.Verify(live, r.hiddenState()...); err != nil {
		t.Error(err)
	}
	for _, c := range static {
		got := expect.Check(t, live, c.ID)
		switch {
		case warnsOnACluster(linted, c.ID) && len(got.Warnings) > 0:
		case c.Status == lint.Partial && got.Status == report.Failed:
			t.Logf("%s fails in the part that requires a cluster (%s): %s", c.ID, c.Reason, got.Reason)
		case c.Status != lint.Partial && string(c.Status) != got.Outcome():
			t.Errorf("%s is %s in the manifests (%s), but %s on the cluster (%s)", c.ID, c.Status, c.Reason, got.Outcome(), got.Reason)
		}
	}
}
