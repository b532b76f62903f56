package run

import (
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/run/provision"
)

func TestWalkIsForNightlyRuns(t *testing.T) {
	checks := checksNamed("ACT-01", "RES-12", "RES-13")
	checks[2].NotIn = conformance.ProfileCertify
	withCatalogue(t, checks...)
	for profile, want := range map[string]string{"certify": "ACT-01 RES-12", "resilience": "ACT-01 RES-12 RES-13"} {
		got, err := requiredByBuiltIn(profile, checks)
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s requires %v (%v), want %s", profile, got, err, want)
		}
	}
	if _, err := match([]string{"!["}, checks); err == nil {
		t.Error("an invalid exclusion glob was accepted")
	}
}

func TestWalkFlag(t *testing.T) {
	if o, err := flags(t, "-profile", "resilience"); err != nil || o.Walk != 10*time.Minute {
		t.Errorf("walk %s (%v), want 10m by default", o.Walk, err)
	}
	if o, err := flags(t, "-walk", "2h"); err != nil || o.Walk != 2*time.Hour {
		t.Errorf("walk %s (%v), want 2h", o.Walk, err)
	}
	for _, text := range []string{"ten", "30s", "-5m"} {
		if _, err := flags(t, "-walk="+text); err == nil || !strings.Contains(err.Error(), `invalid --walk "`+text+`"`) {
			t.Errorf("-walk %s: %v, want it refused", text, err)
		}
	}
	if _, err := flags(t, "-walk", "12h"); err == nil || !strings.Contains(err.Error(), "from 1m0s to 11h0m0s") {
		t.Errorf("a walk as long as a whole run: %v, want it refused", err)
	}
}

// Once the token expires, Vault rejects every operation of the load, which looks like an outage.
func TestTheTokenOfTheLoadOutlivesTheRun(t *testing.T) {
	lifetime := provision.TokenTTL(longestRun)
	for name, run := range map[string]time.Duration{
		"no deadline": timeFor(time.Time{}, false),
		"a day":       timeFor(time.Now().Add(24*time.Hour), true),
	} {
		if run < 11*time.Hour || run+finishTimeout >= lifetime {
			t.Errorf("given %s, a run may take %s, and the token of its load lives for %s", name, run, lifetime)
		}
	}
}
