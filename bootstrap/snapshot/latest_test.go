package snapshot

import (
	"strconv"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

func TestLatest(t *testing.T) {
	const a, b, c = "vault@0000000a", "vault@0000000b", "vault@0000000c"
	of := func(name, deployment string) Found {
		return Found{Name: name, Cluster: Series("8d2c085e", deployment, nil)}
	}
	all := []Found{of("b2", b), {Name: "a2", Cluster: "8d2c085e"}, of("b1", b), of("a1", a)}
	signed := func(deployment string, claim keys.Claim) keys.Claim {
		claim.Holder, claim.Phase, claim.Restored = "vault-0."+deployment, keys.Stored, !claim.Retired
		return claim
	}
	clone := signed(b, keys.Claim{Event: keys.Serving, Formerly: a})
	renamed := signed(b, keys.Claim{Event: keys.Serving, Formerly: a, Renamed: true})
	replaces := keys.Claim{Event: keys.Superseding}
	for name, test := range map[string]struct {
		later      []keys.Claim
		unreadable bool
		replaces   bool
		own        string
		want       []string
		next       string
	}{
		"the original of a clone":         {later: []keys.Claim{clone}, own: a, want: []string{"a2"}, next: "a1"},
		"replacing a newer one":           {later: []keys.Claim{clone}, own: a, replaces: true, want: []string{"b2", "a2"}},
		"the clone":                       {later: []keys.Claim{clone}, own: b, want: []string{"b2"}, next: "b1"},
		"neither":                         {later: []keys.Claim{clone}, own: c, want: []string{"b2", "a2"}},
		"one that is not listed":          {own: c, want: []string{"b2", "a2"}},
		"renamed":                         {later: []keys.Claim{renamed}, own: c, want: []string{"b2"}, next: "a2"},
		"superseded":                      {later: []keys.Claim{signed(b, replaces)}, own: a, want: []string{"b2"}, next: "b1"},
		"a superseded clone":              {later: []keys.Claim{clone, signed(a, replaces)}, own: c, want: []string{"a2"}, next: "a1"},
		"a retired clone":                 {later: []keys.Claim{clone, signed(b, keys.Claim{Retired: true})}, own: c, want: []string{"a2"}, next: "a1"},
		"a successor without a snapshot":  {later: []keys.Claim{clone, signed(c, replaces)}, own: c, want: []string{"b2"}, next: "b1"},
		"no claim, and the newest is own": {unreadable: true, own: b, want: []string{"b2"}, next: "b1"},
		"no claim, and an older one is":   {unreadable: true, own: a, want: []string{"b2", "a2", "a1"}},
	} {
		g, catalog := NewWithT(t), Catalog{All: append([]Found{{Name: "foreign", Cluster: "ffffffff"}}, all...), Own: test.own}
		catalog.Replaces = test.replaces
		if !test.unreadable {
			for i, claim := range append([]keys.Claim{{Holder: "vault-0." + a, Phase: keys.Stored}}, test.later...) {
				catalog.History = append(catalog.History, keys.Signature{Claim: claim, Version: strconv.Itoa(i + 1)})
			}
		}
		choices := catalog.Latest()
		g.Expect(choices).To(HaveLen(2), name)
		var got []string
		for _, one := range choices[1] {
			got = append(got, one.Name)
		}
		g.Expect(got).To(Equal(test.want), name)
		if len(got) == 1 {
			next, _ := catalog.Before(got[0])
			g.Expect(next.Name).To(Equal(test.next), name)
		}
	}
}
