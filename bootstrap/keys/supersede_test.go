package keys

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	. "github.com/onsi/gomega"
)

func init() { WatchInterval = 100 * time.Millisecond }

const old, restored = "vault@0000000a", "vault@0000000b"

func signature(deployment string, event Event) Claim {
	return Claim{Holder: "vault-0." + deployment, Phase: Stored, Event: event, Restored: event != Removed, Retired: event == Removed}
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
	for name, c := range map[string]struct {
		event   Event // of the initialization
		running bool
		into    string
		named   []string
		refusal string
		stops   bool
	}{
		"lost":                      {event: Serving, into: restored, stops: true},
		"running":                   {event: Serving, running: true, into: restored, refusal: "is running"},
		"running, named":            {event: Serving, running: true, into: restored, named: []string{old}, stops: true},
		"running, named by series":  {event: Serving, running: true, into: restored, named: []string{"8d2c085e"}, stops: true},
		"a wrong name":              {event: Serving, into: restored, named: []string{"yes"}, refusal: old},
		"an earlier release":        {into: restored, refusal: "--supersede " + old},
		"an earlier release, named": {into: restored, named: []string{old}, stops: true},
		"in place":                  {into: old},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			ring, _, _ := newRing(t)
			original := User{Ring: ring, Holder: "vault-0." + old}
			_, err := ring.Sign(t.Context(), Claim{Holder: original.Holder, Phase: Stored, Event: c.event})
			g.Expect(err).NotTo(HaveOccurred())
			if c.running {
				ring = &Ring{Store: answering{ring.Store, original}, Prefix: ring.Prefix}
			}

			user, request := User{Ring: ring, Holder: "vault-0." + c.into}, Request{At: time.Now(), Restore: true, Named: c.named}
			err = user.Clear(t.Context(), &request)
			if err == nil {
				_, err = user.Supersede(t.Context(), request)
			}
			if c.refusal == "" {
				g.Expect(err).NotTo(HaveOccurred())
			} else {
				g.Expect(err).To(And(MatchError(ErrRefused), MatchError(ContainSubstring(c.refusal))))
			}
			history, err := ring.ReadHistory(t.Context())
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(original.Standing(history).SupersededBy != "").To(Equal(c.stops))
			_, others := history.Users(old)
			g.Expect(len(others) > 0).To(Equal(c.stops), "only a completed restore uses the keys")
		})
	}
}

func TestWhatHappensDuringARestoreRefusesIt(t *testing.T) {
	takeOver := signature(old, Superseding)
	takeOver.At = time.Now().Add(-time.Minute)
	for name, c := range map[string]struct {
		named     []string
		meanwhile Claim
	}{
		"the old Vault returns":    {nil, signature(old, Serving)},
		"another restore finishes": {[]string{old}, signature("vault@0000000c", Superseding)},
		"the operator goes back":   {[]string{old}, takeOver},
	} {
		g := NewWithT(t)
		ring, _, _ := newRing(t)
		g.Expect(ring.Sign(t.Context(), Claim{Holder: "vault-0." + old, Phase: Stored, Event: Serving})).Error().To(Succeed())
		g.Expect(ring.Put(t.Context(), ring.ClaimID(), []byte("mistyped"))).To(Succeed())
		user := User{Ring: ring, Holder: "vault-0." + restored}
		request := Request{At: time.Now().Add(-time.Hour), Restore: true, Named: c.named}
		g.Expect(user.Clear(t.Context(), &request)).To(Succeed(), name)
		g.Expect(ring.Sign(t.Context(), c.meanwhile)).Error().To(Succeed())
		_, err := user.Supersede(t.Context(), request)
		g.Expect(err).To(MatchError(ErrRefused), name)
	}
}

func TestAChainOfRestoresIsReversed(t *testing.T) {
	g, now := NewWithT(t), time.Now()
	history := History{{Holder: "vault-0." + old, Phase: Stored}}
	const third = "vault@0000000c"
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

// answering is a key store whose claim a running Vault reads after every change.
type answering struct {
	Store
	running User
}

func (a answering) Add(ctx context.Context, id string, payload []byte) (string, error) {
	version, err := a.Store.Add(ctx, id, payload)
	if err != nil {
		return "", err
	}
	history, err := a.running.Read(ctx, nil)
	if err != nil {
		return "", err
	}
	return version, a.running.Announce(ctx, history)
}
