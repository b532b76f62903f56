package keys

import (
	"testing"

	. "github.com/onsi/gomega"
)

func TestDataUnderANewName(t *testing.T) {
	moved, renamed := formerly(restored, old, false), formerly(restored, old, true)
	replaced, noted := signature(restored, Superseding), Supersession{By: restored, Version: 2}
	for name, c := range map[string]struct {
		later        []Claim
		name         string
		user         User
		asks, rivals []string
		supersededBy string
	}{
		"unchanged":                {name: old, user: User{Served: old}},
		"a clone":                  {name: restored, user: User{Served: old}, asks: []string{old}, rivals: []string{old}},
		"under a removed name":     {later: []Claim{moved, signature(restored, Removed)}, name: restored, user: User{Served: old}, asks: []string{old}, rivals: []string{old}},
		"and its original":         {later: []Claim{moved, signature(restored, Removed), moved}, name: old, user: User{Served: old}, rivals: []string{restored}},
		"a copy":                   {name: restored, user: User{Served: old, Copy: true}, rivals: []string{old}},
		"renamed while it ran":     {name: restored, user: User{Served: old, Renamed: true}},
		"its pod that was down":    {later: []Claim{renamed}, name: restored, user: User{Served: old}},
		"its pod that lags":        {later: []Claim{renamed}, name: old, user: User{Served: old}},
		"proven later":             {later: []Claim{moved, renamed}, name: restored, user: User{Served: restored}},
		"a clone that served":      {later: []Claim{moved}, name: restored, user: User{Served: restored}, rivals: []string{old}},
		"the clone's original":     {later: []Claim{moved}, name: old, user: User{Served: old}, rivals: []string{restored}},
		"a superseded clone":       {later: []Claim{moved, signature(old, Superseding)}, name: restored, user: User{Served: old}, supersededBy: old, rivals: []string{old}},
		"a clone of stale data":    {later: []Claim{replaced}, name: third, user: User{Served: old}, supersededBy: restored, rivals: []string{restored}},
		"back at its first name":   {later: []Claim{moved, replaced}, name: old, user: User{Served: restored}, asks: []string{restored}, rivals: []string{restored}},
		"and listed again":         {later: []Claim{moved, replaced, formerly(old, restored, false)}, name: old, user: User{Served: old}, rivals: []string{restored}},
		"noted, despite a gap":     {later: []Claim{{}}, name: old, user: User{Served: old, Noted: noted}, supersededBy: restored},
		"taking over in an outage": {later: []Claim{replaced}, name: old, user: User{Pending: &Request{Seen: 2}}, rivals: []string{restored}},
		"overtaken since":          {later: []Claim{replaced}, name: old, user: User{Pending: &Request{Seen: 1}}, supersededBy: restored, rivals: []string{restored}},
		"a lost reversal":          {later: []Claim{replaced, {}}, name: old, user: User{Served: old}, rivals: []string{restored}},
		"noted before a gap":       {later: []Claim{replaced, {}}, name: old, user: User{Served: old, Noted: noted}, supersededBy: restored, rivals: []string{restored}},
		"noted, and reversed":      {later: []Claim{{}, signature(old, Superseding)}, name: old, user: User{Served: old, Noted: noted}},
		"noted by its own pod":     {later: []Claim{replaced}, name: restored, user: User{Served: old, Noted: noted}},
	} {
		g, history, user := NewWithT(t), historyOf(c.later...), c.user
		user.Holder = "vault-0." + c.name
		g.Expect(user.Predecessors(history)).To(ConsistOf(c.asks), name)
		g.Expect(user.Rivals(history)).To(ConsistOf(c.rivals), name)
		g.Expect(user.Standing(history).SupersededBy).To(Equal(c.supersededBy), name)
	}
}

func TestARenamedVaultIsTheOnlyUserOfItsKeys(t *testing.T) {
	g := NewWithT(t)
	own, others := historyOf(formerly(restored, old, true)).Users(restored)
	g.Expect(own.Deployment()).To(Equal(restored))
	g.Expect(others).To(BeEmpty())
}
