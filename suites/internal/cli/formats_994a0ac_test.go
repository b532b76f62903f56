package cli

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

// files994a0ac contains files that release 994a0ac wrote or, for those that only users write, accepted. Fields of the
// JSON outputs that the sample left empty were given a placeholder, so that every field is present.
const files994a0ac = "testdata/994a0ac"

func file994a0ac(name string) string { return filepath.Join(files994a0ac, name) }

// requireOutput decodes a released JSON output into the type that the command prints now, and compares the fields.
func requireOutput[T any](t *testing.T, dir, name string) (output T) {
	t.Helper()
	if err := json.Unmarshal(readFile(t, dir, name), &output); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	requireFields(t, dir, name, output)
	return output
}

func TestReleasedJSONOutputs(t *testing.T) {
	for _, dir := range []string{files994a0ac, files632afa0, files2a22b93b, filesF58192fb, files86b15dfc} {
		t.Run(filepath.Base(dir), func(t *testing.T) { requireJSONOutputs(t, dir) })
	}
}

func requireJSONOutputs(t *testing.T, dir string) {
	requireOutput[describedJSON](t, dir, "describe.json")
	type checked struct { // the field check of upgrade run
		Answer report.Answer `json:"answer"`
		upgrade.Result
	}
	var rehearsed struct{ Answer report.Answer }
	testutil.Must(t, json.Unmarshal(readFile(t, dir, "upgrade-rehearse.json"), &rehearsed))
	answers := []report.Answer{
		rehearsed.Answer,
		requireOutput[checked](t, dir, "upgrade-check.json").Answer,
		requireOutput[rollout.Result](t, dir, "upgrade-run.json").Answer, // also of watch
	}
	if want := []report.Answer{report.Go, report.No, report.CannotTell}; !slices.Equal(answers, want) {
		t.Errorf("the released answers are %q, the current ones %q", answers, want)
	}
	then := requireOutput[lint.Result](t, dir, "lint.json")
	now := executeJSON[lint.Result](t, "lint", "-o", "json", "../lint/testdata/vault.yaml")
	if then.Schema != now.Schema || then.Verdict != lint.Failed || then.Findings[0].Severity != lint.Error {
		t.Errorf("the released lint output has schema %q (now %q), verdict %q and severity %q", then.Schema, now.Schema, then.Verdict, then.Findings[0].Severity)
	}
}

func TestReleasedEvidence(t *testing.T) {
	isolate(t)
	const digest = "sha256:2c0f6b4bb0d0a3c9e1b5f6a48d5f7e0e1c9a7b3d6f8e2a1c4b5d6e7f8091a2b3"
	verify := func(name string, conditions ...string) error {
		_, _, err := execute(t, append([]string{"verify", file994a0ac(name), "--key", file994a0ac("public.pem")}, conditions...)...)
		return err
	}
	if err := verify("upgrade-evidence.json", "--profile", "upgrade check", "--from", "1.21.1", "--to", "2.0.4"); err != nil {
		t.Error(err)
	}
	// That release certified a failover without Chaos Mesh.
	err := verify("evidence.json", "--profile", "failover", "--digest", digest)
	if err == nil || !strings.Contains(err.Error(), "has a valid signature") || !strings.Contains(err.Error(), "left out RES-05") {
		t.Errorf("got %v, want a refusal only for the faults that were left out", err)
	}
	key, err := evidence.PublicKey(file994a0ac("public.pem"))
	if err != nil {
		t.Fatal(err)
	}
	claim, err := evidence.Verify(t.Context(), file994a0ac("evidence.json"), key)
	if err != nil {
		t.Fatal(err)
	}
	run := claim.Run
	counts := []int{len(run.VaultBuild), len(run.Conditions), len(run.LeftOut), len(run.Warnings), len(run.Accepted), len(run.LongerBudgets)}
	if claim.Result != evidence.Warned || slices.Contains(counts, 0) {
		t.Errorf("the limits of the verdict were not all read: %+v", claim)
	}
}

func TestReleasedJournal(t *testing.T) {
	open, broken, err := fault.Open(bytes.NewReader(readFile(t, files994a0ac, fault.JournalFile)))
	if err != nil || len(broken) > 0 || len(open) != 1 || open[0].Ref.Kind != "LoginRole" || !strings.Contains(open[0].Ref.Detail, "kubernetes/") {
		t.Errorf("open is %+v, broken %q (%v); want one login role with its mount", open, broken, err)
	}
}

func TestReleasedInputFiles(t *testing.T) {
	for _, dir := range []string{files994a0ac, files632afa0} {
		t.Run(filepath.Base(dir), func(t *testing.T) { requireInputFiles(t, dir) })
	}
}

func requireInputFiles(t *testing.T, dir string) {
	isolate(t)
	file, err := target.LoadFile(filepath.Join(dir, "target.yaml"))
	testutil.Must(t, err)
	requireFields(t, dir, "target.yaml", file)

	var ids []string
	for _, check := range conformance.Checks() {
		ids = append(ids, check.ID)
	}
	accepted, err := report.LoadAccepted(filepath.Join(dir, "accepted.yaml"), ids, "")
	testutil.Must(t, err)
	requireFields(t, dir, "accepted.yaml", accepted)

	changes, err := upgrade.Changes(filepath.Join(dir, "changes.yaml"))
	testutil.Must(t, err)
	requireFields(t, dir, "changes.yaml", changes[len(changes)-1:])

	budgets, err := run.LoadBudgets(filepath.Join(dir, "budgets.yaml"))
	testutil.Must(t, err)
	if a, b := budgets["RES-01"], budgets["RES-02"]; a.P95 != 8*time.Second || a.Median != 2*time.Second || b.P95 != 12*time.Second {
		t.Errorf("the budgets of RES-01 and RES-02 are %+v and %+v", a, b)
	}

	list, _, err := execute(t, "certify", "--list", "--profiles", filepath.Join(dir, "profiles.yaml"), "--profile", "release")
	testutil.Must(t, err)
	for id, want := range map[string]bool{"BOOT-08": true, "ACT-04": true, "ACT-05": false} {
		if strings.Contains("\n"+list, "\n"+id+" ") != want {
			t.Errorf("the profile release has %s: %t, want %t\n%s", id, !want, want, list)
		}
	}
}
