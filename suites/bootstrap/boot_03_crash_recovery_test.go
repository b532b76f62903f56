package bootstrap

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/fixtures/lab"
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// passingMatrix returns a complete matrix in which every crash was recoverable.
func passingMatrix() lab.Matrix {
	m := lab.Matrix{Build: "b1", Modes: lab.Modes, Moments: []string{lab.FromTheStart}}
	for _, key := range []string{"root-token", "unseal-share-0", "unseal-share-1", "unseal-share-2", "unseal-share-3", "unseal-share-4"} {
		m.Moments = append(m.Moments, "before-add-vault-"+key, "after-add-vault-"+key)
	}
	for _, moment := range m.Moments {
		for _, mode := range m.Modes {
			m.Cells = append(m.Cells, lab.Cell{Moment: moment, Mode: mode, Outcome: lab.Kept, Seconds: 3})
		}
	}
	return m
}

func TestFindMatrix(t *testing.T) {
	runs := t.TempDir()
	write := func(run string, mutate func(*lab.Matrix)) {
		t.Helper()
		m := passingMatrix()
		m.Lab, m.Vault = "l1", "Vault v1.21.1 ("+run+")"
		mutate(&m)
		raw, err := json.Marshal(m)
		if err == nil {
			err = os.Mkdir(filepath.Join(runs, run), 0o755)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(runs, run, matrixFile), raw, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	write("1", func(*lab.Matrix) {})
	write("2", func(*lab.Matrix) {})
	write("3", func(m *lab.Matrix) { m.Build = "b2" })
	write("4", func(m *lab.Matrix) { m.Cells[5].Outcome = lab.Lost })
	write("5", func(m *lab.Matrix) { m.Cells[5].Outcome = lab.Untried })
	write("6", func(m *lab.Matrix) { m.Lab = unstamped })
	write("7", func(m *lab.Matrix) { m.Vault = "Vault v1.21.10" })
	r := &conformance.Case{Dir: filepath.Join(runs, "8")}
	if m, path := findMatrix("b1", "1.21.1", "", proofs(r)); path != filepath.Join(runs, "2", matrixFile) || m.Vault != "Vault v1.21.1 (2)" {
		t.Errorf("got the matrix in %q, want the latest complete one for this build and Vault version", path)
	}
	for build, vault := range map[string]string{"b3": "1.21.1", "b1": "1.20.4"} {
		if _, path := findMatrix(build, vault, "", proofs(r)); path != "" {
			t.Errorf("%s counts for build %s with Vault %s, which it did not try", path, build, vault)
		}
	}
	// The configured directory takes precedence over earlier runs.
	r.Proofs = t.TempDir()
	proof := filepath.Join(r.Proofs, "one.json")
	if err := os.Rename(filepath.Join(runs, "1", matrixFile), proof); err != nil {
		t.Fatal(err)
	}
	if _, path := findMatrix("b1", "1.21.1", lab.KMSSeal, proofs(r)); path != "" {
		t.Errorf("the matrix %s of a Shamir seal was accepted for Cloud KMS", path)
	}
	if _, path := findMatrix("b1", "1.21.1", "", proofs(r)); path != proof {
		t.Errorf("the matrix in %q, want the one in %s", path, proof)
	}
}

func TestRecoverFromEveryCrash(t *testing.T) {
	if err := matchResult(passingMatrix(), recoverFromEveryCrash("b1")); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		mutate   func(*lab.Matrix)
		unproved bool
		want     string
	}{
		"a lost cell": {func(m *lab.Matrix) {
			m.Cells[7].Outcome, m.Cells[7].Reason = lab.Lost, "Vault stays sealed"
		}, false, "1 of 52 crashes made the cluster unrecoverable; the first: before-add-vault-root-token, key store slow: Vault stays sealed"},
		"a lost cell among missing ones": {func(m *lab.Matrix) {
			m.Cells = m.Cells[:3]
			m.Cells[2].Outcome = lab.Lost
		}, false, "1 of 3 crashes"},
		"a cell that was never filled in": {func(m *lab.Matrix) { m.Cells[9] = lab.Cell{} }, false, "unrecoverable"},
		"a missing cell":                  {func(m *lab.Matrix) { m.Cells = m.Cells[1:] }, true, "0 cells for " + lab.FromTheStart},
		"a cell twice":                    {func(m *lab.Matrix) { m.Cells[1] = m.Cells[0] }, true, "2 cells for"},
		"no cells":                        {func(m *lab.Matrix) { m.Cells = nil }, true, "0 cells for"},
		"nothing at all":                  {func(m *lab.Matrix) { *m = lab.Matrix{Build: "b1"} }, true, "no crash was tested at failpoint before-add-vault-root-token"},
		"a mode left out":                 {func(m *lab.Matrix) { m.Modes = m.Modes[:1]; m.Cells = m.Cells[:1] }, true, "0 cells for"},
		"no crash after a share's write": {func(m *lab.Matrix) {
			m.Moments[len(m.Moments)-1] = "after-unseal"
		}, true, "no crash was tested at failpoint after-add-vault-unseal-share-4"},
		"a crash that never came": {func(m *lab.Matrix) {
			m.Cells[3].Outcome, m.Cells[3].Reason = lab.Unreached, "the sidecar never came to the moment"
		}, true, "never came"},
		"another build":  {func(m *lab.Matrix) { m.Build = "b2" }, true, `"b2"`},
		"unknown builds": {func(m *lab.Matrix) { m.Build = "" }, true, `""`},
	} {
		m := passingMatrix()
		c.mutate(&m)
		err := matchResult(m, recoverFromEveryCrash("b1"))
		if err == nil || errors.Is(err, errUnproved) != c.unproved || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v; want %q, unproved %t", name, err, c.want, c.unproved)
		}
	}
	for _, unknown := range []string{"", unstamped} {
		m := passingMatrix()
		m.Build = unknown
		if err := matchResult(m, recoverFromEveryCrash(unknown)); !errors.Is(err, errUnproved) {
			t.Errorf("two builds %q count as the same: %v", unknown, err)
		}
	}
}
