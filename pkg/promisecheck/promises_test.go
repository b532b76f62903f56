package promisecheck

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// The records are from real runs on kind: the mutants of suites/internal/e2e/sabotage, and a full run on the hardened
// stack. They keep the changes of state and the first successful request after each. A history keeps only the keys,
// tokens and leases that show its defect.
const records = "testdata/records"

func realRecord(t *testing.T, name string) []timeline.Event {
	t.Helper()
	file, err := os.Open(filepath.Join(records, name, timeline.File))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	events, err := timeline.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	return events
}

func violatedIn(promises []report.Promise) (names []report.PromiseName) {
	for _, p := range promises {
		if p.Status == report.Violated {
			names = append(names, p.Name)
		}
	}
	return names
}

func TestEachMutantViolatesOnlyItsPromise(t *testing.T) {
	for promise, mutants := range map[report.PromiseName][]string{
		report.Routing:  {"frozen-labels", "pinned-service", "second-active-label", "frozen-in-partition", "standby-while-down"},
		report.Reunseal: {"unseals-once", "unseals-new-pods", "unseals-with-peer", "leader-waits-for-lease"},
		report.Custody: {
			"key-logged-on-restart", "key-stored-on-restart", "key-logged-on-stop", "key-always-logged", "key-logged-elsewhere",
		},
		report.Writes: {"older-volumes", "older-snapshot", "volume-older-than-run", "older-tokens"},
	} {
		for _, name := range mutants {
			var evaluated *Judgement
			if promise == report.Writes {
				run, err := Read(filepath.Join(records, name))
				if err != nil {
					t.Fatalf("%s lacks its %s: %v", name, history.File, err)
				}
				evaluated = new(Judge(t.Context(), run))
			}
			if got := violatedIn(Promises(realRecord(t, name), evaluated)); !slices.Equal(got, []report.PromiseName{promise}) {
				t.Errorf("%s violates %q, want only %s", name, got, promise)
			}
		}
	}
}

func TestHealthyVaultsKeepTheirPromises(t *testing.T) {
	for _, name := range []string{"hardened-stack", "unbroken-raft"} {
		events := realRecord(t, name)
		for _, p := range Promises(events, nil)[:3] {
			wantPromise(t, p, report.Held, "")
		}
		for _, p := range Promises(events[:len(events)/2], nil) {
			wantPromise(t, p, report.NotVerified, "")
		}
	}
}

func TestWritesNeedAFaultAndACompleteHistory(t *testing.T) {
	complete := Judgement{Promises: []Promise{{ID: lostWrites, Judged: 12}}}
	incomplete := Judgement{Promises: complete.Promises, Gaps: []string{"too little traffic"}}
	faulted := newRecord().at(5, timeline.Fault, "RES-01#1", "injected").until(10)
	wantPromise(t, writes(faulted, &complete), report.Held, "none of 12 acknowledged writes was lost")
	stopped := append(slices.Clone(faulted[:len(faulted)-1]), timeline.Event{Kind: timeline.End, Value: "stopped early"})
	wantPromise(t, Promises(stopped, &complete)[3], report.Held, "none of 12 acknowledged writes was lost")
	wantPromise(t, writes(faulted, &incomplete), report.NotVerified, "too little traffic")
	wantPromise(t, writes(faulted, nil), report.NotVerified, "did not evaluate")
	wantPromise(t, writes(newRecord().until(10), &complete), report.NotVerified, "no fault")
}

// inserted delays the rest of a record by a period, which starts and ends with the given events.
func inserted(events []timeline.Event, i int, length time.Duration, first, last timeline.Event) []timeline.Event {
	first.At, last.At = events[i-1].At, events[i-1].At.Add(length)
	rest := slices.Clone(events[i:])
	for j := range rest {
		rest[j].At = rest[j].At.Add(length)
	}
	return slices.Concat(events[:i], []timeline.Event{first, last}, rest)
}

// A lapse over its bound is a violation at any time of a healthy run, unless a fault suspends the promise at that time.
func TestALapseAtAnyTimeViolatesItsPromise(t *testing.T) {
	events := slices.DeleteFunc(realRecord(t, "hardened-stack"), func(e timeline.Event) bool { return e.Kind == timeline.Contention })
	end := slices.IndexFunc(events, func(e timeline.Event) bool { return e.Kind == timeline.End })
	random := rand.New(rand.NewPCG(78, 0))
	seen := map[report.PromiseName]int{}
	for n := range 200 {
		i := 30 + random.IntN(end-30)
		r := &replay{promise: []report.PromiseName{report.Routing, report.Reunseal}[n%2], events: events[:i]}
		r.each(func(timeline.Event, time.Duration) {})
		standbys, leader := r.subjects(timeline.Leader, "standby"), r.leader()
		if leader == "" || len(standbys) == 0 || !r.noneLabeledBut(leader) || !r.follows("vault-active") {
			continue // in a failover
		}
		if len(r.subjects(timeline.Seal, "sealed")) > 0 {
			continue // the delay would keep that pod sealed
		}
		wrong := timeline.Event{Kind: timeline.Endpoints, Subject: "vault-active", Value: standbys[0]}
		right, bound := timeline.Event{Kind: timeline.Endpoints, Subject: "vault-active", Value: leader}, timeline.BoundWrongPod
		if r.promise == report.Reunseal {
			wrong = timeline.Event{Kind: timeline.Seal, Subject: standbys[0], Value: "sealed"}
			right, bound = timeline.Event{Kind: timeline.Seal, Subject: standbys[0], Value: "unsealed"}, timeline.BoundSealed
		}
		var want []report.PromiseName
		length := r.bound(bound) / 4
		if random.IntN(4) > 0 {
			length = r.bound(bound) + time.Second + time.Duration(random.Int64N(int64(time.Minute)))
		}
		if length > r.bound(bound) && len(r.suspensions) == 0 {
			want = append(want, r.promise)
			seen[r.promise]++
		}
		if got := violatedIn(Promises(inserted(events, i, length, wrong, right), nil)); !slices.Equal(got, want) {
			t.Errorf("%+v for %s after event %d violates %q, want %q", wrong, length, i, got, want)
		}
	}
	if min(seen[report.Routing], seen[report.Reunseal]) < 10 {
		t.Errorf("too few violations were inserted: %v", seen)
	}
}

func TestLostWritesNameTheirTimeAndFault(t *testing.T) {
	run, err := Read(filepath.Join(records, "older-snapshot"))
	if err != nil {
		t.Fatal(err)
	}
	j := Judge(t.Context(), run)
	p := writes(run.Events, &j)
	wantPromise(t, p, report.Violated, "acknowledged from "+clock(j.Losses[0].At)[:3])
	wantPromise(t, p, report.Violated, "around RES-01#1 (pod-delete of vault-")
}

func TestRoutingAgreesWithTheChecksAtRest(t *testing.T) {
	for cause, want := range map[string]report.PromiseStatus{
		"active-label-misplaced": report.Violated, "wrong-endpoints": report.Violated, report.OtherCause: report.NotVerified,
		"cannot-label-pods": report.Violated,
	} {
		promises := Promises(record{}.until(1), nil)
		finding := report.Finding{Cause: cause, Observed: []string{"two pods have the label"}}
		AgreeWith(promises, []report.Check{{ID: "ACT-01", Status: report.Failed, Findings: []report.Finding{finding}}})
		wantPromise(t, promises[0], want, "")
		wantPromise(t, promises[1], report.NotVerified, "")
	}
}

func TestAnEndBeforeTheFaultDoesNotHideIt(t *testing.T) {
	at := time.Now()
	events := []timeline.Event{
		{At: at, Kind: timeline.End, Value: "stopped early"},
		{At: at.Add(time.Second), Kind: timeline.Fault, Subject: "RES-05#1", Value: "injected"},
	}
	const gap = "the final state was not read"
	got := Promises(events, &Judgement{Gaps: []string{gap}, Promises: []Promise{{ID: lostWrites}}})[3]
	if got.Text != gap {
		t.Errorf("the promise about writes is %q, want the reason %q", got, gap)
	}
}
