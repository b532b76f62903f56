package drill

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

func TestADrillIsNotEvidenceOfAnUpgrade(t *testing.T) {
	now := time.Now()
	d := &drill{started: now, about: report.Target{Images: map[string]string{"vault": "vault@sha256:" + strings.Repeat("a", 64)}}}
	r := d.report(t.Context(), &vaultcopy.Result{
		From: "1.21.4", Drill: true, Back: vaultcopy.Trial{Version: "1.21.4", Open: 12, Whole: 30},
		Backup: &vaultcopy.Backup{File: "nightly.snap", Taken: now.Add(-9 * time.Hour), AgeSeconds: 9 * 3600},
	}, nil)
	statement, err := evidence.Statement(r)
	must(t, err)
	var written struct {
		Predicate struct {
			Result        evidence.Result
			Configuration []struct{ Name string }
		}
	}
	must(t, json.Unmarshal(statement, &written))
	claim := evidence.Claim{Result: written.Predicate.Result, About: written.Predicate.Configuration[0].Name}
	must(t, claim.Meets(evidence.Demand{Profile: "restore drill"}, now))
	for _, requirement := range []evidence.Demand{{Profile: "upgrade rehearse"}, {From: "1.21.4"}, {To: "1.21.4"}} {
		if claim.Meets(requirement, now) == nil {
			t.Errorf("a drill satisfies %+v", requirement)
		}
	}

	var printed strings.Builder
	must(t, report.VerboseSummary(&printed, r))
	for _, want := range []string{"Restore drill for Vault 1.21.4: GO", "Backup age: 9 h 0 min", "Recovery time: 12 s"} {
		if !strings.Contains(printed.String(), want) {
			t.Errorf("the answer lacks %q:\n%s", want, &printed)
		}
	}
}

func TestAnOldBackupCanBeAcceptedButNotAFailedRestore(t *testing.T) {
	for name, c := range map[string]struct {
		accepted []string
		refused  []vaultcopy.Hit
		want     report.Answer
	}{
		"not accepted":     {nil, nil, report.No},
		"accepted":         {[]string{report.BackupAgeID}, nil, report.Go},
		"a failed restore": {[]string{report.BackupAgeID, vaultcopy.DrillID}, []vaultcopy.Hit{{What: "it is truncated"}}, report.No},
	} {
		d := &drill{started: time.Now()}
		for _, id := range c.accepted {
			d.Copy.Accepted = append(d.Copy.Accepted, report.Acceptance{Check: id, Until: "2999-01-01"})
		}
		r := d.report(t.Context(), &vaultcopy.Result{
			From: "1.21.4", Drill: true, Back: vaultcopy.Trial{Version: "1.21.4", Open: 12, Whole: 30, Refused: c.refused},
			Backup: &vaultcopy.Backup{File: "nightly.snap", Taken: time.Now(), AgeSeconds: 9 * 3600, MaxAgeSeconds: 3600},
		}, nil)
		if r.Answer() != c.want {
			t.Errorf("%s: the answer is %s, want %s", name, r.Answer(), c.want)
		}
	}
}
