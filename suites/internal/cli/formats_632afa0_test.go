package cli

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// files632afa0 contains a quick run of release 632afa0, with its journal up to the last fault. Its history is limited
// to a few keys, and the counts of operations match that. The release's program wrote accepted.yaml and lint.sarif for
// the vault.yaml of files56bb42a. Its packages signed the evidence, and wrote findings.json and the JSON outputs from
// sample data with a placeholder in every empty field. The other YAML files are inputs that it accepted.
const files632afa0 = "testdata/632afa0"

func TestReleasedReportWithEveryField(t *testing.T) {
	requireOutput[report.Report](t, files632afa0, "findings.json")
}

func TestReleasedEvidenceOfARun(t *testing.T) {
	isolate(t)
	for name, profile := range map[string]string{"evidence.json": "quick", "upgrade-evidence.json": "upgrade rehearse"} {
		file, key := filepath.Join(files632afa0, name), filepath.Join(files632afa0, "public.pem")
		if _, _, err := execute(t, "verify", file, "--key", key, "--profile", profile); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestReleasedJournalOfADrain(t *testing.T) {
	open, broken, err := fault.Open(bytes.NewReader(readFile(t, files632afa0, fault.JournalFile)))
	if err != nil || len(broken) > 0 {
		t.Fatalf("broken lines: %q, error: %v", broken, err)
	}
	if want := (fault.Ref{Kind: "Cordon", Name: "vaultproof-worker2"}); len(open) != 1 || open[0].Ref != want {
		t.Errorf("open is %+v, want only %s", open, want)
	}
}

// A code scanning service reopens a dismissed alert if its fingerprint changes.
func TestReleasedSARIFFingerprints(t *testing.T) {
	isolate(t)
	out, _, lintErr := execute(t, "lint", "-o", "sarif", filepath.Join(files56bb42a, "vault.yaml"))
	then, now := errorFingerprints(t, readFile(t, files632afa0, "lint.sarif")), errorFingerprints(t, []byte(out))
	for _, dir := range []string{files1455cd5, files2a22b93b, filesF58192fb, files86b15dfc} {
		then = append(then, errorFingerprints(t, readFile(t, dir, "lint.sarif"))...)
	}
	if len(then) == 0 {
		t.Fatal("the released file has no fingerprint")
	}
	for _, fingerprint := range then {
		if !slices.Contains(now, fingerprint) {
			t.Errorf("%s is missing from %q (lint returned %v)", fingerprint, now, lintErr)
		}
	}
}

// errorFingerprints omits warnings, which have no cause and are identified by their wording.
func errorFingerprints(t *testing.T, sarif []byte) (all []string) {
	t.Helper()
	var log struct {
		Runs []struct {
			Results []struct {
				RuleID, Level       string
				PartialFingerprints map[string]string
			}
		}
	}
	if err := json.Unmarshal(sarif, &log); err != nil {
		t.Fatal(err)
	}
	for _, run := range log.Runs {
		for _, result := range run.Results {
			for key, value := range result.PartialFingerprints {
				if result.Level == "error" {
					all = append(all, result.RuleID+" "+key+"="+value)
				}
			}
		}
	}
	return all
}
