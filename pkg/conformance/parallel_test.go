package conformance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// checkOf is a registered check.
func checkOf(id string, m Concurrency, body Body) registered {
	c := good()
	c.ID, c.Concurrency = id, m
	return registered{check: c, kind: Conformance, body: body}
}

// sessionWithRunner returns a session with a parallelRunner for these checks.
func sessionWithRunner(t *testing.T, checks ...registered) *session {
	t.Helper()
	s := newTestSession(t)
	s.stopTimeout = time.Second
	s.parallel = newParallelRunner(t.Context(), checks, s.runParallel)
	t.Cleanup(func() { s.parallel.end(errors.New("the test is over")) })
	return s
}

func passes(ginkgo.SpecContext, *Case) error { return nil }

// hangs blocks until it is canceled.
func hangs(ctx ginkgo.SpecContext, _ *Case) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s *session) mustEnd(t *testing.T, id string, want report.Status, reason string) {
	t.Helper()
	got, ended := s.result(id)
	if !ended || got.Status != want || !strings.Contains(got.Reason, reason) {
		t.Errorf("%s: %+v (ended %t), want %s because of %q", id, got, ended, want, reason)
	}
}

func TestChecksThatOnlyReadOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running, most atomic.Int32
		var mu sync.Mutex
		var checks []registered
		for i := range 3 * maxParallel {
			checks = append(checks, checkOf(fmt.Sprintf("ACT-%02d", i), ReadOnly, func(_ ginkgo.SpecContext, r *Case) error {
				n := running.Add(1)
				defer running.Add(-1)
				mu.Lock()
				most.Store(max(n, most.Load()))
				mu.Unlock()
				time.Sleep(time.Minute)
				r.Measure("number_total", float64(i))
				return nil
			}))
		}
		s := sessionWithRunner(t, checks...)
		began := time.Now()
		for _, c := range slices.Backward(checks) { // Ginkgo may run the specs in any order
			if !s.parallel.await(t.Context(), c) {
				t.Fatalf("%s is not a parallel check", c.check.ID)
			}
			s.mustEnd(t, c.check.ID, report.Passed, "")
		}
		if took := time.Since(began); took != 3*time.Minute || most.Load() != maxParallel {
			t.Errorf("%d checks of a minute took %s, %d at a time; want %d at a time", len(checks), took, most.Load(), maxParallel)
		}
		if got, _ := s.result("ACT-05"); got.Measurements["number_total"] != 5 || got.Seconds != 60 {
			t.Errorf("ACT-05 has the result %+v", got)
		}
	})
}

func TestTheLongestCheckBeginsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lasts := func(d time.Duration) Body {
			return func(ginkgo.SpecContext, *Case) error { time.Sleep(d); return nil }
		}
		var checks []registered
		for i := range 2 * maxParallel {
			checks = append(checks, checkOf(fmt.Sprintf("NEW-%02d", i), OwnPods, lasts(time.Second)))
		}
		const longest = 31 * time.Second
		slow := checkOf("BOOT-02", OwnPods, lasts(longest))
		slow.check.Duration = longest
		checks = append(checks, slow)
		s := sessionWithRunner(t, checks...)
		began := time.Now()
		for _, c := range checks {
			s.parallel.await(t.Context(), c)
		}
		if took := time.Since(began); took != longest {
			t.Errorf("the checks took %s, want the %s of the longest one", took, longest)
		}
	})
}

func TestABrokenParallelCheckDoesNotAffectOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := checkOf("ACT-03", ReadOnly, hangs)
		slow.check.Timeout = time.Minute
		deaf := checkOf("ACT-04", ReadOnly, func(ginkgo.SpecContext, *Case) error { time.Sleep(time.Hour); return nil })
		deaf.check.Timeout = time.Minute
		checks := []registered{
			checkOf("ACT-01", ReadOnly, func(ginkgo.SpecContext, *Case) error { panic("index out of range") }),
			checkOf("ACT-02", ReadOnly, passes), slow, deaf,
		}
		s := sessionWithRunner(t, checks...)
		for _, c := range checks {
			s.parallel.await(t.Context(), c)
		}
		s.mustEnd(t, "ACT-01", report.Inconclusive, "index out of range")
		s.mustEnd(t, "ACT-02", report.Passed, "")
		s.mustEnd(t, "ACT-03", report.Inconclusive, "timed out after 1m0s")
		s.mustEnd(t, "ACT-04", report.Inconclusive, "did not stop within 1s")
		time.Sleep(2 * time.Hour) // the abandoned check has returned, which must not change its result
		s.mustEnd(t, "ACT-04", report.Inconclusive, "did not stop within 1s")
	})
}

func TestDisruptiveChecksRunExclusively(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		looking, apart := time.Minute, 150*time.Second
		lasts := func(d time.Duration) Body {
			return func(ginkgo.SpecContext, *Case) error { time.Sleep(d); return nil }
		}
		read := checkOf("ACT-01", ReadOnly, lasts(looking))
		own := checkOf("TLS-08", OwnPods, lasts(looking))
		lab := checkOf("BOOT-03", OwnVault, lasts(apart))
		restart := checkOf("BOOT-04", Disturbs, nil)
		chaos := registered{check: good(), kind: Chaos}
		last := checkOf("OPS-07", Disturbs, nil)
		last.check.Last = true
		s := sessionWithRunner(t, read, own, lab)
		began := time.Now()
		at := func(want time.Duration, what string) {
			t.Helper()
			if got := time.Since(began); got != want {
				t.Errorf("%s at %s, want at %s", what, got, want)
			}
		}
		s.parallel.waitForConflicts(t.Context(), read)
		s.parallel.start(ReadOnly)
		at(0, "a read-only check starts")
		s.parallel.waitForConflicts(t.Context(), own)
		at(looking, "a check with a pod of its own begins")
		s.parallel.start(OwnPods)
		s.parallel.waitForConflicts(t.Context(), restart)
		at(2*looking, "a standby is restarted")
		if _, ended := s.result(lab.check.ID); ended {
			t.Error("the lab has ended")
		}
		s.parallel.waitForConflicts(t.Context(), chaos)
		at(2*looking+apart, "a fault is injected")
		s.parallel.waitForConflicts(t.Context(), last)
		at(2*looking+apart, "the run is evaluated")
		s.mustEnd(t, "BOOT-03", report.Passed, "")
	})
}

func TestAFaultDoesNotStartTheLab(t *testing.T) {
	s := sessionWithRunner(t, checkOf("BOOT-03", OwnVault, passes))
	s.parallel.waitForConflicts(t.Context(), registered{check: good(), kind: Chaos})
	if _, ended := s.result("BOOT-03"); ended {
		t.Error("it ran")
	}
}

func TestInterruptCancelsAllParallelChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun, cleaned atomic.Int32
		body := func(ctx ginkgo.SpecContext, r *Case) error {
			begun.Add(1)
			r.DeferCleanup(func(ctx context.Context) error {
				cleaned.Add(1)
				return ctx.Err() // must not be canceled
			})
			return hangs(ctx, r)
		}
		lab := checkOf("BOOT-03", OwnVault, body)
		checks := []registered{lab}
		for i := range maxParallel + 3 {
			checks = append(checks, checkOf(fmt.Sprintf("ACT-%02d", i), ReadOnly, body))
		}
		s := sessionWithRunner(t, checks...)
		s.selected = []string{"ACT-10"}
		ctx, interrupt := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { interrupt(errors.New("Interrupted by User")) })
		s.parallel.start(OwnVault)
		s.parallel.await(ctx, checks[1])
		if err := s.parallel.close(t.Context()); err != nil {
			t.Error(err)
		}
		if begun.Load() != maxParallel+1 {
			t.Errorf("%d checks began, want %d and none after the interrupt", begun.Load(), maxParallel+1)
		}
		if cleaned.Load() != begun.Load() {
			t.Errorf("%d of %d checks cleaned up", cleaned.Load(), begun.Load())
		}
		if len(s.infraFailures) > 0 {
			t.Errorf("unexpected infrastructure failures: %v", s.infraFailures)
		}
		results := 0
		for _, c := range checks {
			if _, ended := s.result(c.check.ID); ended {
				results++
				s.mustEnd(t, c.check.ID, report.Inconclusive, "Interrupted by User")
			}
		}
		if results != maxParallel+1 {
			t.Errorf("%d checks have a result, want those that began", results)
		}
	})
}

func TestCloseRespectsItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := sessionWithRunner(t, checkOf("ACT-01", ReadOnly, func(_ ginkgo.SpecContext, r *Case) error {
			r.DeferCleanup(func(context.Context) error { time.Sleep(10 * time.Minute); return nil })
			return nil
		}))
		s.parallel.start(ReadOnly)
		synctest.Wait() // the check is now cleaning up
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.parallel.close(ctx); err == nil || !strings.Contains(err.Error(), "waiting for ACT-01 to clean up") {
			t.Errorf("close returned %v", err)
		}
		time.Sleep(time.Hour)
	})
	var none *parallelRunner
	if err := none.close(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestCleanUpsRunInReverseOrderAndAfterTheEnd(t *testing.T) {
	var order []int
	u := &cleanUps{ctx: t.Context()}
	for i := range 3 {
		u.add(func(context.Context) error { order = append(order, i); return nil })
	}
	u.run()
	u.add(func(context.Context) error { order = append(order, 3); return nil })
	if !slices.Equal(order, []int{2, 1, 0, 3}) {
		t.Errorf("cleaned up in the order %v", order)
	}
}

// The user's number of trials overrides the check's default.
func TestTrialsOfACase(t *testing.T) {
	s := newTestSession(t)
	common := good()
	common.Trials = 5
	for _, c := range []struct {
		check       Check
		asked, want int
	}{{good(), 0, 1}, {common, 0, 5}, {common, 20, 20}, {good(), 20, 20}} {
		s.opts.Trials = c.asked
		if got := s.newCase(c.check, nil).Trials; got != c.want {
			t.Errorf("got %d trials with --trials %d and a default of %d, want %d", got, c.asked, c.check.Trials, c.want)
		}
	}
}

// TestCaseIsSafeForManyGoroutines is only meaningful with the race detector.
func TestCaseIsSafeForManyGoroutines(t *testing.T) {
	s := newTestSession(t)
	u := &cleanUps{ctx: t.Context()}
	r := s.newCase(good(), u.add)
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			r.Measure("x_total", float64(i))
			r.Note("number %d", i)
			r.DeferCleanup(func(context.Context) error { return errors.New("it is still there") })
			r.Fault(report.Fault{})
			r.result(nil, 0)
		})
	}
	all.Wait()
	u.run()
	if len(s.infraFailures) != 1 || !strings.Contains(s.infraFailures[0], "cleaning up after ACT-01: it is still there") {
		t.Errorf("got infrastructure failures %v, want only the failed cleanup", s.infraFailures)
	}
	if len(s.injected) != 8 {
		t.Errorf("got %d faults, want 8", len(s.injected))
	}
}

func TestPhasesAreInOrder(t *testing.T) {
	last := checkOf("OPS-07", Disturbs, nil)
	last.check.Last = true
	strikes := checkOf("OPS-04", Disturbs, nil)
	strikes.check.Last, strikes.check.InjectsFaults = true, true
	ofTenants := checkOf("TEN-01", Disturbs, nil)
	ofTenants.check.Last, ofTenants.check.Area = true, tenancyArea
	judgesLoad := ofTenants
	judgesLoad.kind = Chaos
	if ofTenants.priority() >= min(last.priority(), judgesLoad.priority()) || !ofTenants.afterLoad() || judgesLoad.afterLoad() {
		t.Error("the last check of tenants does not come after all that need the load")
	}
	order := []registered{
		checkOf("ACT-01", ReadOnly, nil), checkOf("TLS-08", OwnPods, nil), checkOf("BOOT-04", Disturbs, nil),
		checkOf("BOOT-03", OwnVault, nil), {check: good(), kind: Chaos}, strikes, last,
	}
	if !slices.IsSortedFunc(order, func(a, b registered) int { return b.priority() - a.priority() }) {
		t.Error("the priorities are not in order")
	}
	for name, edit := range map[string]func(*Check){
		"a parallel fault":       func(c *Check) { c.Concurrency = ReadOnly },
		"a parallel Last check":  func(c *Check) { c.Concurrency, c.Last = OwnPods, true },
		"an unknown concurrency": func(c *Check) { c.Concurrency = OwnVault + 1 },
	} {
		c := good()
		edit(&c)
		if err := c.validate(Chaos); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

func TestAPanickingCleanupDoesNotSkipTheOthers(t *testing.T) {
	s, undone := newTestSession(t), false
	s.runParallel(t.Context(), checkOf("ACT-01", ReadOnly, func(_ ginkgo.SpecContext, r *Case) error {
		r.DeferCleanup(func(context.Context) error { undone = true; return nil })
		r.DeferCleanup(func(context.Context) error { Prepare(errors.New("forbidden")); return nil })
		return nil
	}))
	if !undone || !slices.Equal(s.infraFailures, []string{"cleaning up after ACT-01: forbidden"}) {
		t.Errorf("undone: %t, failures: %q", undone, s.infraFailures)
	}
}
