package keys

import (
	"encoding/json"
	"errors"
	"strconv"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

func init() { WatchInterval = 100 * time.Millisecond }

const old, restored, third = "vault@0000000a", "vault@0000000b", "vault@0000000c"

func signature(deployment string, event Event) Claim {
	return Claim{Holder: "vault-0." + deployment, Phase: Stored, Event: event, Restored: event != Removed, Retired: event == Removed}
}

// historyOf returns the claim of a Vault that old has initialized. A zero claim is a gap.
func historyOf(later ...Claim) (h History) {
	for i, c := range append([]Claim{{Holder: "vault-0." + old, Phase: Stored, Event: Serving}}, later...) {
		h = append(h, Signature{Claim: c, Version: strconv.Itoa(i + 1)})
	}
	return h
}

// formerly is the signature of data that has a new name.
func formerly(deployment, earlier string, renamed bool) Claim {
	c := signature(deployment, Serving)
	c.Formerly, c.Renamed = earlier, renamed
	return c
}

func TestStanding(t *testing.T) {
	// As fa104aa0 writes them.
	released := func(deployment, field string) (c Claim) {
		text := `{"holder":"vault-0.` + deployment + `","phase":"stored","at":"2027-01-04T00:00:00Z","` + field + `":true}`
		NewWithT(t).Expect(json.Unmarshal([]byte(text), &c)).To(Succeed())
		return c
	}
	replaced := signature(restored, Superseding)
	for name, c := range map[string]struct {
		later              []Claim
		superseded, writes bool
	}{
		"alone":                   {nil, false, true},
		"a restore of fa104aa0":   {[]Claim{released(restored, "restored")}, false, true},
		"retired by fa104aa0":     {[]Claim{released(restored, "restored"), released(old, "retired")}, false, false},
		"a new CA":                {[]Claim{signature(restored, Serving)}, false, true},
		"a refused restore":       {[]Claim{signature(restored, Asking)}, false, true},
		"superseded":              {[]Claim{replaced}, true, false},
		"a late answer":           {[]Claim{replaced, signature(old, Serving)}, true, false},
		"superseded, and retired": {[]Claim{replaced, released(old, "retired")}, true, false},
		"its successor removed":   {[]Claim{replaced, signature(restored, Removed)}, true, false},
		"removed":                 {[]Claim{replaced, signature(old, Removed)}, false, false},
		"reversed":                {[]Claim{replaced, signature(old, Superseding)}, false, true},
	} {
		g, user := NewWithT(t), User{Ring: &Ring{}, Holder: "vault-0." + old}
		history := History{{Holder: user.Holder, Phase: Stored}}
		for _, claim := range c.later {
			history = append(history, Signature{Claim: claim})
		}
		g.Expect(user.Standing(history).SupersededBy != "").To(Equal(c.superseded), name)
		g.Expect(user.Standing(history).MayWrite()).To(Equal(c.writes), name)
		if !c.writes { // the ring has no store, so a signature would panic
			g.Expect(user.Announce(t.Context(), history)).To(Succeed(), name)
		}
	}
}

func TestACopyWritesOnlyItsOwnKeys(t *testing.T) {
	g, user := NewWithT(t), User{Holder: "vault-0." + restored, Copy: true}
	g.Expect(user.Standing(nil).Err()).To(MatchError(ErrReadOnly))
	g.Expect(user.Standing(History{{Holder: "vault-0." + old, Phase: Stored}}).Err()).To(MatchError(ErrReadOnly))
	g.Expect(user.Standing(History{{Holder: user.Holder, Phase: Claimed}}).Err()).To(Succeed())
}

func TestSupersede(t *testing.T) {
	clone, renamed := formerly(third, old, false), formerly(third, old, true)
	for name, c := range map[string]struct {
		later   []Claim
		disable string // a version
		into    string
		named   []string
		refusal string
		stops   bool
	}{
		"silent":                  {into: restored, refusal: "`--supersede " + old + "`"},
		"named":                   {into: restored, named: []string{old}, stops: true},
		"named by its series":     {into: restored, named: []string{"8d2c085e"}, stops: true},
		"no name":                 {into: restored, named: []string{"yes"}, refusal: "not the name of a Vault"},
		"a wrong name":            {into: restored, named: []string{third}, refusal: old},
		"in place":                {into: old},
		"in place, with its name": {into: old, named: []string{old}},
		"in place, with a clone":  {later: []Claim{clone}, into: old},
		"in place, renamed":       {later: []Claim{renamed}, into: third},
		"one of two": {later: []Claim{clone}, into: restored, named: []string{third},
			refusal: "`--supersede " + old + "," + third + "`"},
		"renamed":               {later: []Claim{renamed}, into: restored, refusal: "`--supersede " + third + "`"},
		"renamed, named":        {later: []Claim{renamed}, into: restored, named: []string{third}, stops: true},
		"a gap":                 {disable: "1", into: restored, refusal: "versions 1 of secret"},
		"a gap, named":          {disable: "1", into: restored, named: []string{old}, stops: true},
		"in place, after a gap": {later: []Claim{signature(restored, Superseding)}, disable: "2", into: old, refusal: "versions 2 of"},
		"in place, heard since": {later: []Claim{signature(old, Serving)}, disable: "1", into: old},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			ring, _, _ := newRing(t)
			for _, s := range historyOf(c.later...) {
				g.Expect(ring.Sign(t.Context(), s.Claim)).Error().To(Succeed())
			}
			if c.disable != "" {
				g.Expect(ring.Store.Disable(t.Context(), ring.ClaimID(), c.disable)).To(Succeed())
			}
			user := User{Ring: ring, Holder: "vault-0." + c.into}
			_, err := user.Supersede(t.Context(), Request{At: time.Now(), Restore: true, Named: c.named})
			history, unread := ring.ReadAll(t.Context())
			g.Expect(unread).NotTo(HaveOccurred())
			if c.refusal == "" {
				g.Expect(err).NotTo(HaveOccurred())
			} else {
				g.Expect(err).To(And(MatchError(ErrRefused), MatchError(ContainSubstring(c.refusal))))
				g.Expect(history).To(HaveLen(1+len(c.later)), "a refusal changes nothing")
			}
			original := User{Ring: ring, Holder: "vault-0." + old}
			g.Expect(original.Standing(history).SupersededBy != "").To(Equal(c.stops))
		})
	}
}

func TestAnUnreadableClaimRequiresAName(t *testing.T) {
	g, user, unread := NewWithT(t), User{Holder: "vault-0." + restored}, errors.New("denied")
	request := Request{Restore: true, Series: "8d2c085e"}
	_, err := user.Check(nil, unread, request)
	g.Expect(err).To(And(MatchError(ErrRefused), MatchError(ContainSubstring("`--supersede 8d2c085e`"))))
	_, err = user.Check(nil, unread, Request{Restore: true})
	g.Expect(err).To(MatchError(ContainSubstring("`--supersede " + restored + "`")))
	request.Named = []string{request.Series}
	g.Expect(user.Check(nil, unread, request)).To(BeTrue())
}

func TestAnEarlierReleaseMustBeStoppedManually(t *testing.T) {
	_, err := User{Holder: "vault-0." + restored}.Check(History{{Holder: "vault-0." + old, Phase: Stored}}, nil, Request{})
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("scale it to zero")))
}

func TestWhatHappensDuringARestoreRefusesIt(t *testing.T) {
	takeOver := signature(old, Superseding)
	takeOver.At = time.Now().Add(-time.Minute)
	for name, c := range map[string]struct {
		seen      int
		meanwhile Claim
	}{
		"a clone starts":                          {2, signature(third, Serving)},
		"another restore finishes":                {2, signature(third, Superseding)},
		"the operator goes back":                  {2, signature(old, Superseding)},
		"the operator goes back after the outage": {0, takeOver},
	} {
		g := NewWithT(t)
		ring, _, _ := newRing(t)
		g.Expect(ring.Sign(t.Context(), historyOf()[0].Claim)).Error().To(Succeed())
		g.Expect(ring.Put(t.Context(), ring.ClaimID(), []byte("mistyped"))).To(Succeed())
		g.Expect(ring.Sign(t.Context(), c.meanwhile)).Error().To(Succeed())
		request := Request{At: time.Now().Add(-time.Hour), Restore: true, Named: []string{old}, Seen: c.seen}
		_, err := User{Ring: ring, Holder: "vault-0." + restored}.Supersede(t.Context(), request)
		g.Expect(err).To(MatchError(ErrRefused), name)
	}
}

// Two restores can read the claim before either signs it.
func TestASignatureStopsOnlyTheNamedVaults(t *testing.T) {
	g, first, second := NewWithT(t), signature(restored, Superseding), signature(third, Superseding)
	first.Supersedes, second.Supersedes = []string{old}, []string{old}
	history, user := historyOf(first, second), User{Holder: first.Holder}
	g.Expect(user.Standing(history)).To(BeZero())
	g.Expect(user.Rivals(history)).To(ConsistOf(third))
}

func TestGapsEndWithATakeOver(t *testing.T) {
	g, accepted := NewWithT(t), signature(old, Superseding)
	accepted.Gaps = 1
	g.Expect(historyOf(Claim{}, signature(old, Superseding)).Gaps()).To(ConsistOf("2"))
	g.Expect(historyOf(Claim{}, accepted).Gaps()).To(BeEmpty())
	g.Expect(historyOf(Claim{}, accepted, Claim{}).Gaps()).To(ConsistOf("2", "4"))
}

// It would otherwise store and delete snapshots in the original's series.
func TestAGapMakesNoVaultTheOriginal(t *testing.T) {
	history := historyOf(signature(restored, Superseding))
	history[0].Claim = Claim{}
	NewWithT(t).Expect(history.SeriesSuffix(restored)).NotTo(BeEmpty())
}

func TestAChainOfRestoresIsReversed(t *testing.T) {
	g, now := NewWithT(t), time.Now()
	history := History{{Holder: "vault-0." + old, Phase: Stored}}
	for _, deployment := range []string{restored, third, old} {
		history = append(history, Signature{Claim: signature(deployment, Superseding)})
	}
	for deployment, outdated := range map[string]bool{old: false, restored: true, third: true} {
		g.Expect(history.Outdated(deployment, now.Add(-time.Hour))).To(Equal(outdated), deployment)
	}
	// After a restore, the deployment's own earlier snapshots have older data than the one that it restored.
	history[3].FromSnapshot, history[3].At = true, now
	g.Expect(history.Outdated(old, now.Add(-time.Hour))).To(BeTrue())
	g.Expect(history.Outdated(old, now)).To(BeFalse())
}
