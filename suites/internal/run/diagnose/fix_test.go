package diagnose

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestNoFixAdvisesWhatIsInPlace(t *testing.T) {
	hardened := Run{
		Traits: target.Traits{
			Product: target.ProductVault, Storage: "raft", Seal: "shamir", Unsealer: "bootstrap", PerformanceMultiplier: 1,
			Zones: 3, Fence: true, ActiveRoute: true, ActiveLabel: target.ActiveLabel,
		},
		Events: []timeline.Event{
			{Kind: timeline.Setting, Subject: timeline.SettingDataClaim, Value: "data"},
			{Kind: timeline.Setting, Subject: timeline.SettingProbes, Value: "readiness"},
			{Kind: timeline.Setting, Subject: timeline.SettingRetryJoin, Value: "vault-0,vault-1"},
			{Kind: timeline.Selector, Subject: "vault-active", Value: "app=other"},
			{Kind: timeline.Seal, Subject: "vault-1", Detail: timeline.NotInitialized},
		},
	}
	for check := range steps {
		fix := hardened.Fix(check, "USUAL")
		for _, advice := range []string{"USUAL", "multiplier", "sidecar", "zones", "PVC", "Configure", "Route", "Add"} {
			if strings.Contains(fix, advice) {
				t.Errorf("the fix of %s is %q", check, fix)
			}
		}
	}
}

func TestFixNamesWhatIsMissing(t *testing.T) {
	traits := target.Traits{Product: target.ProductVault, PerformanceMultiplier: 5, Zones: 1, Seal: "transit", ActiveLabel: "active"}
	for check, want := range map[string]string{
		"RES-06": "Run one pod in each of three zones. Set performance_multiplier = 1 in the raft storage stanza; it is 5. Run a sidecar",
		"REH-06": "Vault unseals itself with the seal transit.",
		"ACT-10": "USUAL",
		"TLS-05": "USUAL",
	} {
		if got := (Run{Traits: traits}).Fix(check, "USUAL"); !strings.HasPrefix(got, want) {
			t.Errorf("the fix of %s is %q, want %q", check, got, want)
		}
	}
}

func TestAViolationExplainsOnlyTheChecksOfItsTrial(t *testing.T) {
	trial := func(check string, from int64) report.Fault {
		return report.Fault{Check: check, InjectedAt: time.Unix(from, 0), Diagnosis: &report.Diagnosis{End: time.Unix(from+60, 0)}}
	}
	violation := report.Violation{At: time.Unix(110, 0), Advice: &report.Advice{Fix: "Fix the probe."}}
	run := Run{
		Faults:   []report.Fault{trial("RES-01", 10), trial("RES-02", 100)},
		Promises: []report.Promise{{Name: report.Reunseal, Violations: []report.Violation{violation}}},
	}
	for check, want := range map[string]string{"RES-01": "USUAL", "RES-02": "Fix the probe.", "REH-05": "Fix the probe."} {
		if got := run.Fix(check, "USUAL"); got != want {
			t.Errorf("the fix of %s is %q, want %q", check, got, want)
		}
	}
}

func TestTheUnsealerIsBlamedOnlyWithEvidence(t *testing.T) {
	run := Run{Traits: target.Traits{Product: target.ProductVault, Seal: "shamir", Unsealer: "Deployment vault/unsealer"}}
	if got := run.Fix("REH-06", "USUAL"); !strings.HasPrefix(got, "Read the log") || strings.Contains(got, "polls") {
		t.Errorf("without evidence, the fix is %q", got)
	}
	run.UnsealerFix = "Connect it to each pod."
	if got := run.Fix("REH-01", "USUAL"); got != "USUAL" {
		t.Errorf("for a restart that left no pod sealed, the fix is %q", got)
	}
	run.Promises = []report.Promise{{Name: report.Reunseal, Violations: []report.Violation{{}}}}
	for _, check := range []string{"REH-01", "REH-06", "RES-08"} {
		if got := run.Fix(check, "USUAL"); !strings.HasPrefix(got, run.UnsealerFix) {
			t.Errorf("the fix of %s is %q", check, got)
		}
	}
}
