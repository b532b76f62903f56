package cli

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
)

// files56bb42a contains a quick run of release 56bb42a, with its journal up to the last fault, and the formats that
// the release extended. Its program read vault.yaml and target.yaml, and wrote the other files, except for
// findings.json, which its package report wrote from sample data.
const files56bb42a = "testdata/56bb42a"

// An accepted findings file keeps working only if the same defect keeps its check, cause, object and detail.
func TestReleasedCauses(t *testing.T) {
	requireOutput[lint.Result](t, files56bb42a, "lint.json")
	for _, dir := range []string{files56bb42a, files632afa0, files1455cd5, files2a22b93b, filesF58192fb, files86b15dfc} {
		t.Run(filepath.Base(dir), func(t *testing.T) { requireCauses(t, dir) })
	}
}

func requireCauses(t *testing.T, dir string) {
	isolate(t)
	var ids []string
	for _, check := range conformance.Checks() {
		ids = append(ids, check.ID)
	}
	then, err := report.LoadAccepted(filepath.Join(dir, "accepted.yaml"), ids, "")
	if err != nil {
		t.Fatal(err)
	}
	requireFields(t, dir, "accepted.yaml", then)

	written := filepath.Join(t.TempDir(), "accepted.yaml")
	_, _, lintErr := execute(t, "lint", "--write-accepted", written, filepath.Join(files56bb42a, "vault.yaml"))
	now, err := report.LoadAccepted(written, ids, "")
	if err != nil {
		t.Fatal(err, lintErr)
	}
	for _, a := range then {
		if !slices.ContainsFunc(now, func(b report.Acceptance) bool {
			return a.Check == b.Check && a.Cause == b.Cause && a.Object == b.Object && (a.Detail == "" || a.Detail == b.Detail)
		}) {
			t.Errorf("%s no longer reports the cause %s for %s", a.Check, a.Cause, a.Object)
		}
	}
}

func TestReleasedReportWithFindings(t *testing.T) {
	r := requireOutput[report.Report](t, files56bb42a, "findings.json")
	for _, c := range r.Checks {
		// ISO-09 has an acceptance too, but for another cause.
		if want := c.ID == "OPS-08"; r.Accepts(c) != want {
			t.Errorf("%s is accepted: %t, want %t", c.ID, !want, want)
		}
	}
}

func TestReleasedHelperPlacement(t *testing.T) {
	file, err := target.LoadFile(filepath.Join(files56bb42a, "target.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	requireFields(t, files56bb42a, "target.yaml", file)
}

func TestReleasedJournalOfAPartition(t *testing.T) {
	open, broken, err := fault.Open(bytes.NewReader(readFile(t, files56bb42a, fault.JournalFile)))
	if err != nil || len(broken) > 0 || len(open) != 1 || open[0].Ref.Kind != "NetworkChaos" {
		t.Errorf("open is %+v, broken %q (%v); want one partition", open, broken, err)
	}
}
