package rehearsal

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

func TestRestartThatTriggersAnElection(t *testing.T) {
	stable, costly := standby.Restarted{Pod: "vault-2", Led: "vault-0", Leads: "vault-0"}, standby.Restarted{Pod: "vault-1", Led: "vault-0", Leads: "vault-2"}
	began := time.Unix(1000, 0)
	kept, regained := stable, stable
	kept.LedSince, kept.LeadsSince = began, began.In(time.FixedZone("", 3600))
	regained.LedSince, regained.LeadsSince = began, began.Add(time.Minute)
	unknownSince := regained
	unknownSince.LedSince = time.Time{}
	for name, c := range map[string]struct {
		all  []standby.Restarted
		want string
	}{
		"none":                        {[]standby.Restarted{stable, stable}, ""},
		"a coincidence":               {[]standby.Restarted{stable, costly, stable}, ""},
		"each":                        {[]standby.Restarted{costly, costly}, "2 of 2 standby restarts triggered a leader election (first the restart of vault-1, after which vault-2 took over from vault-0)"},
		"won by the same pod":         {[]standby.Restarted{regained, costly}, "2 of 2 standby restarts triggered a leader election (first the restart of vault-2, after which vault-0, the previous leader, was re-elected)"},
		"kept":                        {[]standby.Restarted{kept, kept}, ""},
		"unknown start of leadership": {[]standby.Restarted{unknownSince, unknownSince}, ""},
	} {
		if err := mismatch(t, c.all, triggerAtMostOneElection()); c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// After an election the set of standbys differs, so the check prefers one that it has not restarted yet.
func TestADifferentStandbyIsRestartedNext(t *testing.T) {
	standbys := standbysOf(vault(3))
	if got := another(standbys, []standby.Restarted{{Pod: "vault-2"}}).Pod.Name; got != "vault-1" {
		t.Errorf("%s is restarted, want the one that was not yet", got)
	}
	if got := another(standbys, []standby.Restarted{{Pod: "vault-2"}, {Pod: "vault-1"}}).Pod.Name; got != "vault-2" {
		t.Errorf("%s is restarted after all were, want the first", got)
	}
}
