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
