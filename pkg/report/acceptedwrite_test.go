package report

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// recorded writes the findings of a run and reads them back, as if a user had reviewed them.
func recorded(t *testing.T, r *Report) []Acceptance {
	t.Helper()
	path := filepath.Join(t.TempDir(), "accepted.yaml")
	if err := CheckAcceptedPath(path); err != nil {
		t.Fatal(err)
	}
	n, err := WriteAccepted(path, r, lastDay)
	if err != nil {
		t.Fatal(err)
	}
	got, err := LoadAccepted(path, []string{"ACT-01", "ISO-01", "ISO-02", "ISO-03", "OWN-01", "TLS-05", "TLS-06"}, "")
	if err != nil || n != len(got) {
		t.Fatalf("wrote %d entries and read %d: %v", n, len(got), err)
	}
	for i := range got {
		got[i].Unreviewed = false
	}
	return got
}

func TestAnObjectWithoutAValueDoesNotAcceptEveryObject(t *testing.T) {
	path := filepath.Join(t.TempDir(), "accepted.yaml")
	testutil.WriteFile(t, path, "- check: TLS-05\n  cause: other\n  object:\n  reason: r\n  owner: o\n  until: 2027-03-31\n")
	_, err := LoadAccepted(path, []string{"TLS-05"}, "")
	testutil.WantError(t, "a blank object", err, "object has no value")
}

func TestRecordedFindingsCertifyTheNextRun(t *testing.T) {
	const hostile = "a: \"b\" #c \\ {d} [e] &f *g \x1b[31m\x7f\u00e9"
	r := plaintextRun("ACT-01", "ISO-01", "ISO-03", "TLS-06") // passed, still failing, not run, blocked
	r.Accepted = append(r.Accepted, Acceptance{Check: "ISO-02", Reason: "expired", Owner: "joe", Until: "2020-01-01"})
	r.Checks = append(r.Checks, check("ISO-01", Must, Failed), check("ISO-02", Must, Failed),
		failing("OWN-01", Must, hostile+" hvs.0123456789abcdefghij\n- check: ACT-01", nil))
	Judge(r, nil)
	r.Accepted = recorded(t, r)
	want := []Acceptance{
		{Check: "ISO-01", Reason: "planned", Owner: "jane", Until: "2027-03-31"},
		{Check: "ISO-02", Reason: "existing finding: it was so", Owner: "unassigned", Until: "2027-06-29"},
		{Check: "ISO-03", Reason: "planned", Owner: "jane", Until: "2027-03-31"},
		{Check: "OWN-01", Reason: "existing finding: " + hostile + " (token redacted)", Owner: "unassigned", Until: "2027-06-29"},
		{Check: "TLS-05", Reason: "existing finding: Vault speaks plain HTTP", Owner: "unassigned", Until: "2027-06-29"},
	}
	if !slices.Equal(r.Accepted, want) {
		t.Errorf("recorded\n%q, want\n%q", r.Accepted, want)
	}
	if Judge(r, nil); r.Verdict != Certified {
		t.Errorf("the next run is %s: %q", r.Verdict, r.Reasons)
	}
	r.Faults = []Fault{{ID: "RES-01#1", Check: "RES-01", Witness: "gone", AckedWritesLost: 1}}
	r.Accepted = recorded(t, r)
	if Judge(r, nil); r.Verdict != NotCertified {
		t.Errorf("a run that lost a write is %s", r.Verdict)
	}
}

func TestABlockedCheckIsRecordedUnderItsCause(t *testing.T) {
	r := plaintextRun()
	required := choose(r, "ACT-01", "TLS-07", "TLS-08")
	Judge(r, required)
	r.Accepted = recorded(t, r)
	if Judge(r, required); len(r.Accepted) != 1 || r.Accepted[0].Check != "TLS-05" || r.Verdict != VerdictPassed {
		t.Errorf("recorded %v, and the next run is %s", r.Accepted, r.Verdict)
	}
}

func TestARunWithoutFindingsRecordsNone(t *testing.T) {
	if got := recorded(t, &Report{Checks: []Check{check("ACT-01", Must, Passed)}}); len(got) != 0 {
		t.Errorf("recorded %v", got)
	}
}

func TestWriteAcceptedRefuses(t *testing.T) {
	dir := t.TempDir()
	existing := filepath.Join(dir, "mine.yaml")
	if err := os.WriteFile(existing, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{existing: "already exists", filepath.Join(dir, "absent", "a.yaml"): "a directory that exists"} {
		_, err := WriteAccepted(path, plaintextRun(), lastDay)
		for _, err := range []error{err, CheckAcceptedPath(path)} {
			if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path) {
				t.Errorf("%s: %v, want %q", path, err, want)
			}
		}
	}
	if _, err := WriteAccepted(filepath.Join(dir, "new.yaml"), &Report{Interrupted: "Ctrl-C"}, lastDay); err == nil {
		t.Error("the findings of an interrupted run were recorded")
	}
	if left, _ := os.ReadDir(dir); len(left) != 1 || string(content(t, dir, "mine.yaml")) != "mine" {
		t.Errorf("the directory was changed: %v", left)
	}
}
