package trial

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// If raft's performance_multiplier cannot be read, an outage that is normal for the default value is inconclusive.
func TestUnknownMultiplierIsInconclusive(t *testing.T) {
	const budget = 7 * time.Second
	hidden := target.Traits{Product: target.ProductVault, Unknown: map[string]string{target.TraitMultiplier: "Secret vault-raw-config may not be read"}}
	unsure := &conformance.Case{Budget: budget, Unsure: 24 * time.Second, Traits: hidden}
	for name, c := range map[string]struct {
		r      *conformance.Case
		outage time.Duration
		open   bool
		want   string // failed, unsure or nothing
	}{
		"in time for any":           {unsure, 6 * time.Second, false, ""},
		"in time for the default":   {unsure, 10600 * time.Millisecond, false, "unsure"},
		"in time for none":          {unsure, 32 * time.Second, false, "failed"},
		"not over":                  {unsure, 10 * time.Second, true, "failed"},
		"late where it is known":    {&conformance.Case{Budget: budget}, 10 * time.Second, false, "failed"},
		"in time where it is known": {&conformance.Case{Budget: budget}, 6 * time.Second, false, ""},
	} {
		res := outage(c.outage)
		res.Vault, res.Outage.Open = hidden, c.open
		inTime := InTime(c.r, res, budget, func(budget time.Duration) error {
			if res.Outage.Length() > budget || c.open {
				return errors.New("too late")
			}
			return nil
		})
		for by, err := range map[string]error{"HeldToBudget": HeldToBudget(c.r, []Result{res}, budget), "InTime": inTime} {
			got := map[bool]string{true: "failed", false: "unsure"}[conformance.IsFailure(err)]
			if err == nil {
				got = ""
			}
			if got != c.want || got == "unsure" && !strings.Contains(err.Error(), "is unknown (Secret vault-raw-config may not be read)") {
				t.Errorf("%s: %s reports %q (%v), want %q", name, by, got, err, c.want)
			}
		}
		if why := whyInconclusive(nil, res, budget, c.r.Unsure); (why != "") != (c.want == "unsure") {
			t.Errorf("%s: the report calls it unjudged because of %q", name, why)
		}
	}
	if got := ElectionTime(hidden, 25*time.Second); got != 41*time.Second {
		t.Errorf("the election timeout is %s, want 41s as with the default", got)
	}
}
