package resilience

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var lostFrom = time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)

func aLoss() quorumLoss {
	refusal := errors.New("context deadline exceeded")
	tried := func(errs ...error) (attempts []attempt) {
		for i, err := range errs {
			attempts = append(attempts, attempt{at: lostFrom.Add(time.Duration(i+1) * time.Second), err: err})
		}
		return attempts
	}
	return quorumLoss{
		pods: []string{"vault-0", "vault-1"}, from: lostFrom, until: lostFrom.Add(20 * time.Second),
		attempts: map[string][]attempt{"vault-0": tried(refusal, refusal), "vault-1": tried(refusal)},
	}
}

func TestNoPodTakesAWriteWithoutQuorum(t *testing.T) {
	good := aLoss()
	if err := mismatch(good, rejectDirectWrites(&conformance.Case{})); err != nil {
		t.Error(err)
	}
	took, untried := aLoss(), aLoss()
	took.attempts["vault-0"][1].err = nil
	untried.attempts["vault-1"] = nil
	for want, l := range map[string]quorumLoss{
		"pod vault-0 acknowledged a write at 12:00:02.000, 2s after": took,
		"pod vault-1 rejects writes: no write reached it":            untried,
	} {
		if err := mismatch(l, rejectDirectWrites(&conformance.Case{})); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

// anOp returns an operation on key a, with its call and return times relative to the loss of quorum.
func anOp(kind history.Kind, version int, sent, completed time.Duration) history.Op {
	return history.Op{
		Kind: kind, Key: "a", Version: version, Outcome: history.OK, Pod: "vault-1",
		Call: lostFrom.Add(sent).UnixNano(), Return: lostFrom.Add(completed).UnixNano(),
	}
}

func TestNoWriteIsAcknowledgedWithoutQuorum(t *testing.T) {
	l := aLoss()
	refused := anOp(history.Write, 0, 5*time.Second, 6*time.Second)
	refused.Outcome = history.Fail
	fine := []probe.Operation{
		{Op: anOp(history.Write, 3, -time.Second, time.Second)},      // sent before the loss
		{Op: anOp(history.Write, 4, 19*time.Second, 21*time.Second)}, // completed after recovery
		{Op: anOp(history.Read, 3, time.Second, 2*time.Second)}, {Op: refused},
	}
	if err := mismatch(fine, acknowledgeNoWriteDuring(l)); err != nil {
		t.Error(err)
	}
	for _, kind := range []history.Kind{history.Write, history.Append} {
		err := mismatch(append(fine, probe.Operation{Op: anOp(kind, 4, 4*time.Second, 5*time.Second)}), acknowledgeNoWriteDuring(l))
		if err == nil || !strings.Contains(err.Error(), "at 12:00:04.000, 4s after") {
			t.Errorf("an acknowledged %s: %v", kind, err)
		}
	}
}

func TestAcknowledgedWritesSurviveQuorumLoss(t *testing.T) {
	l := aLoss()
	before := []history.Op{
		anOp(history.Write, 3, -2*time.Second, -time.Second),
		anOp(history.Write, 4, -time.Second, time.Second),   // may or may not have been applied
		anOp(history.Read, 1, 5*time.Second, 6*time.Second), // not after the return
	}
	for name, c := range map[string]struct {
		op   history.Op
		keys int
		err  string
	}{
		"as it was":     {anOp(history.Read, 3, 25*time.Second, 26*time.Second), 1, ""},
		"written since": {anOp(history.Read, 9, 25*time.Second, 26*time.Second), 1, ""},
		"lost":          {anOp(history.Read, 2, 25*time.Second, 26*time.Second), 1, "key a was acknowledged at version 3 before quorum was lost, but pod vault-1 returned version 2"},
		"gone":          {anOp(history.Read, 0, 25*time.Second, 26*time.Second), 1, "returned version 0"},
		"never read":    {anOp(history.Write, 5, 25*time.Second, 26*time.Second), 0, ""},
	} {
		keys, err := l.readAgain(append(before[:3:3], c.op), false)
		testutil.WantError(t, name, err, c.err)
		if keys != c.keys {
			t.Errorf("%s: %d keys, want %d", name, keys, c.keys)
		}
	}
}

// A standby that serves reads must catch up after quorum is restored. A version that is never read again is lost.
func TestStandbysCatchUpAfterTheLoss(t *testing.T) {
	l := aLoss()
	written := anOp(history.Write, 3, -2*time.Second, -time.Second)
	old, caughtUp := anOp(history.Read, 2, 25*time.Second, 26*time.Second), anOp(history.Read, 3, 27*time.Second, 28*time.Second)
	if _, err := l.readAgain([]history.Op{written, old, caughtUp}, true); err != nil {
		t.Errorf("it was read again: %v", err)
	}
	if _, err := l.readAgain([]history.Op{written, old, caughtUp}, false); err == nil {
		t.Error("a stale read passes although standbys do not serve reads")
	}
	if _, err := l.readAgain([]history.Op{written, old}, true); err == nil {
		t.Error("a write that is never read again passes")
	}
}

func TestRestOf(t *testing.T) {
	window := func(start, end time.Duration, open bool) probe.Window {
		return probe.Window{Start: lostFrom.Add(start), End: lostFrom.Add(end), Open: open}
	}
	from := lostFrom.Add(20 * time.Second)
	for name, c := range map[string]struct {
		outage probe.Window
		want   time.Duration
	}{
		"over before":      {window(time.Second, 19*time.Second, false), 0},
		"over after":       {window(time.Second, 24*time.Second, false), 4 * time.Second},
		"begun after":      {window(22*time.Second, 24*time.Second, false), 2 * time.Second},
		"no outage at all": {probe.Window{}, 0},
	} {
		if got := restOf(c.outage, from).Length(); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
	if !restOf(window(time.Second, 30*time.Second, true), from).Open {
		t.Error("an outage that never ended passes for one that did")
	}
}

// A long outage during the fault must not hide a shorter one after it.
func TestOutageAfter(t *testing.T) {
	res := trial.Result{At: lostFrom, End: lostFrom.Add(40 * time.Second)}
	for at := time.Duration(0); at < 40*time.Second; at += 100 * time.Millisecond {
		failing := at > 2*time.Second && at < 12*time.Second || at > 21*time.Second && at < 25*time.Second
		res.Events = append(res.Events, timeline.Event{Kind: timeline.Operation, At: lostFrom.Add(at), OK: !failing, LatencyMS: 1})
	}
	got := outageAfter(res, lostFrom.Add(20*time.Second)).Outage.Length()
	if got < 3900*time.Millisecond || got > 4100*time.Millisecond {
		t.Errorf("the outage after the fault is taken for one of %s, want 4 s", got)
	}
	got = outageBefore(res, lostFrom.Add(20*time.Second))
	if got < 9800*time.Millisecond || got > 10200*time.Millisecond {
		t.Errorf("the outage during the fault is taken for one of %s, want 10 s", got)
	}
}
