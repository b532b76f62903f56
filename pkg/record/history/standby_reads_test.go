package history

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// vault-0 is active until 100 ms, and vault-1 from 200 ms on.
var handedOver = []timeline.Event{
	{At: instant(0), Kind: timeline.Leader, Subject: "vault-0", Value: "active"},
	{At: instant(0), Kind: timeline.Leader, Subject: "vault-1", Value: "standby"},
	{At: instant(100 * ms), Kind: timeline.Leader, Subject: "vault-0", Value: "standby"},
	{At: instant(200 * ms), Kind: timeline.Leader, Subject: "vault-1", Value: "active"},
}

// A stale read is not a violation on a standby that serves reads itself, but it is on the active pod.
func TestOldReadsByDesign(t *testing.T) {
	write := Op{Kind: Write, Key: "k", Value: "b", CAS: 1, Version: 2, Outcome: OK, Pod: "vault-0", Call: 10 * ms, Return: 11 * ms}
	old := func(pod string, call, ret int64) Op {
		return Op{Kind: Read, Key: "k", Value: "a", Version: 1, Outcome: OK, Pod: pod, Call: call * ms, Return: ret * ms}
	}
	for name, c := range map[string]struct {
		read  Op
		whose OldReads
		stale int
	}{
		"by a standby that only forwards":  {old("vault-1", 20, 21), "", 1},
		"by a standby":                     {old("vault-1", 20, 21), OfStandbys, 0},
		"by the active pod":                {old("vault-0", 20, 21), OfStandbys, 1},
		"by one that had stepped down":     {old("vault-0", 150, 151), OfStandbys, 0},
		"while it stepped down":            {old("vault-0", 99, 101), OfStandbys, 0},
		"by the next active pod":           {old("vault-1", 220, 221), OfStandbys, 1},
		"by one without a name":            {old("", 20, 21), OfStandbys, 0},
		"by the active pod of a secondary": {old("vault-0", 20, 21), OfAll, 0},
		"by a pod that was never sampled":  {old("vault-9", 20, 21), OfStandbys, 0},
	} {
		ops := []Op{write, c.read}
		if found := Stale(WithoutOld(ops, c.whose, handedOver), handedOver); len(found) != c.stale {
			t.Errorf("%s: %d violations, want %d", name, len(found), c.stale)
		}
		if ops[1].Kind != Read || len(ops) != 2 {
			t.Errorf("%s: the history itself was changed", name)
		}
	}
}

// A token that a standby does not know yet is not lost, and a revoked token that it still accepts is not a violation.
func TestStaleTokenResponses(t *testing.T) {
	issue := Op{Kind: Issue, Key: "token-1", Outcome: OK, Pod: "vault-0", Call: 10 * ms, Return: 11 * ms, Expires: 10_000 * ms}
	denied := Op{Kind: Use, Key: "token-1", Outcome: Fail, Denied: true, Call: 12 * ms, Return: 13 * ms}
	revoke := Op{Kind: Revoke, Key: "token-1", Outcome: OK, Pod: "vault-0", Call: 20 * ms, Return: 21 * ms}
	alive := Op{Kind: Use, Key: "token-1", Outcome: OK, Call: 22 * ms, Return: 23 * ms}
	for pod, want := range map[string]int{"vault-0": 1, "vault-1": 0} {
		denied.Pod, alive.Pod = pod, pod
		ops := WithoutOld([]Op{issue, denied, revoke, alive}, OfStandbys, handedOver)
		if gone, survived := Gone(ops), SurvivedRevocation(ops); len(gone) != want || len(survived) != want {
			t.Errorf("according to %s, %d tokens are lost and %d survived revocation, want %d", pod, len(gone), len(survived), want)
		}
	}
}
