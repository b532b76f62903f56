package run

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

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// checkOf is a registered check.
func checkOf(id string, m conformance.Concurrency, body conformance.Body) registered {
	c := good()
	c.ID, c.Concurrency = id, m
	return registered{Check: c, Kind: conformance.Conformance, Body: body}
}

// runWithParallel returns a run with a parallelRunner for these checks.
func runWithParallel(t *testing.T, checks ...registered) *runner {
	t.Helper()
	s := newTestRun(t)
	s.checker.stopTimeout = time.Second
	s.checker.parallel = newParallelRunner(t.Context(), checks, s.runParallel)
	t.Cleanup(func() { s.checker.parallel.end(errors.New("the test is over")) })
	return s
}

func passes(ginkgo.SpecContext, *conformance.Case) error { return nil }

// hangs blocks until it is canceled.
func hangs(ctx ginkgo.SpecContext, _ *conformance.Case) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s *runner) mustEnd(t *testing.T, id string, want report.Status, reason string) {
	t.Helper()
	got, ended := s.results.result(id)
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
			checks = append(checks, checkOf(fmt.Sprintf("ACT-%02d", i), conformance.ReadOnly, func(_ ginkgo.SpecContext, r *conformance.Case) error {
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
		s := runWithParallel(t, checks...)
		began := time.Now()
		for _, c := range slices.Backward(checks) { // Ginkgo may run the specs in any order
			if !s.checker.parallel.await(t.Context(), c) {
				t.Fatalf("%s is not a parallel check", c.Check.ID)
			}
			s.mustEnd(t, c.Check.ID, report.Passed, "")
		}
		if took := time.Since(began); took != 3*time.Minute || most.Load() != maxParallel {
			t.Errorf("%d checks of a minute took %s, %d at a time; want %d at a time", len(checks), took, most.Load(), maxParallel)
		}
		if got, _ := s.results.result("ACT-05"); got.Measurements["number_total"] != 5 || got.Seconds != 60 {
			t.Errorf("ACT-05 has the result %+v", got)
		}
	})
}

func TestTheLongestCheckBeginsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lasts := func(d time.Duration) conformance.Body {
			return func(ginkgo.SpecContext, *conformance.Case) error { time.Sleep(d); return nil }
		}
		var checks []registered
		for i := range 2 * maxParallel {
			checks = append(checks, checkOf(fmt.Sprintf("NEW-%02d", i), conformance.OwnPods, lasts(time.Second)))
		}
		const longest = 31 * time.Second
		slow := checkOf("BOOT-02", conformance.OwnPods, lasts(longest))
		slow.Check.Duration = longest
		checks = append(checks, slow)
		s := runWithParallel(t, checks...)
		began := time.Now()
		for _, c := range checks {
			s.checker.parallel.await(t.Context(), c)
		}
		if took := time.Since(began); took != longest {
			t.Errorf("the checks took %s, want the %s of the longest one", took, longest)
		}
	})
}

func TestABrokenParallelCheckDoesNotAffectOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := checkOf("ACT-03", conformance.ReadOnly, hangs)
		slow.Check.Timeout = time.Minute
		deaf := checkOf("ACT-04", conformance.ReadOnly, func(ginkgo.SpecContext, *conformance.Case) error { time.Sleep(time.Hour); return nil })
		deaf.Check.Timeout = time.Minute
		checks := []registered{
			checkOf("ACT-01", conformance.ReadOnly, func(ginkgo.SpecContext, *conformance.Case) error { panic("index out of range") }),
			checkOf("ACT-02", conformance.ReadOnly, passes), slow, deaf,
		}
		s := runWithParallel(t, checks...)
		for _, c := range checks {
			s.checker.parallel.await(t.Context(), c)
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
		looking := time.Minute
		lasts := func(d time.Duration) conformance.Body {
			return func(ginkgo.SpecContext, *conformance.Case) error { time.Sleep(d); return nil }
		}
		read := checkOf("ACT-01", conformance.ReadOnly, lasts(looking))
		own := checkOf("TLS-08", conformance.OwnPods, lasts(looking))
		restart := checkOf("BOOT-04", conformance.Disturbs, nil)
		chaos := registered{Check: good(), Kind: conformance.Chaos}
		last := checkOf("OPS-07", conformance.Disturbs, nil)
		last.Check.Last = true
		s := runWithParallel(t, read, own)
		began := time.Now()
		at := func(want time.Duration, what string) {
			t.Helper()
			if got := time.Since(began); got != want {
				t.Errorf("%s at %s, want at %s", what, got, want)
			}
		}
		s.checker.parallel.waitForConflicts(t.Context(), read)
		s.checker.parallel.start(conformance.ReadOnly)
		at(0, "a read-only check starts")
		s.checker.parallel.waitForConflicts(t.Context(), own)
		at(looking, "a check with a pod of its own begins")
		s.checker.parallel.start(conformance.OwnPods)
		s.checker.parallel.waitForConflicts(t.Context(), restart)
		at(2*looking, "a standby is restarted")
		s.checker.parallel.waitForConflicts(t.Context(), chaos)
		at(2*looking, "a fault is injected")
		s.checker.parallel.waitForConflicts(t.Context(), last)
		at(2*looking, "the run is evaluated")
		s.mustEnd(t, "TLS-08", report.Passed, "")
	})
}

func TestInterruptCancelsAllParallelChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun, cleaned atomic.Int32
		body := func(ctx ginkgo.SpecContext, r *conformance.Case) error {
			begun.Add(1)
			r.DeferCleanup(func(ctx context.Context) error {
				cleaned.Add(1)
				return ctx.Err() // must not be canceled
			})
			return hangs(ctx, r)
		}
		checks := []registered{checkOf("TLS-08", conformance.OwnPods, body)}
		for i := range maxParallel + 3 {
			checks = append(checks, checkOf(fmt.Sprintf("ACT-%02d", i), conformance.ReadOnly, body))
		}
		s := runWithParallel(t, checks...)
		s.plan.selected = []string{"ACT-10"}
		ctx, interrupt := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Second, func() { interrupt(errors.New("Interrupted by User")) })
		s.checker.parallel.start(conformance.OwnPods)
		s.checker.parallel.await(ctx, checks[1])
		if err := s.checker.parallel.close(t.Context()); err != nil {
			t.Error(err)
		}
		if begun.Load() != maxParallel+1 {
			t.Errorf("%d checks began, want %d and none after the interrupt", begun.Load(), maxParallel+1)
		}
		if cleaned.Load() != begun.Load() {
			t.Errorf("%d of %d checks cleaned up", cleaned.Load(), begun.Load())
		}
		if len(s.results.infraFailures) > 0 {
			t.Errorf("unexpected infrastructure failures: %v", s.results.infraFailures)
		}
		results := 0
		for _, c := range checks {
			if _, ended := s.results.result(c.Check.ID); ended {
				results++
				s.mustEnd(t, c.Check.ID, report.Inconclusive, "Interrupted by User")
			}
		}
		if results != maxParallel+1 {
			t.Errorf("%d checks have a result, want those that began", results)
		}
	})
}

func TestCloseRespectsItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runWithParallel(t, checkOf("ACT-01", conformance.ReadOnly, func(_ ginkgo.SpecContext, r *conformance.Case) error {
			r.DeferCleanup(func(context.Context) error { time.Sleep(10 * time.Minute); return nil })
			return nil
		}))
		s.checker.parallel.start(conformance.ReadOnly)
		synctest.Wait() // the check is now cleaning up
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := s.checker.parallel.close(ctx); err == nil || !strings.Contains(err.Error(), "waiting for ACT-01 to clean up") {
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
	s := newTestRun(t)
	common := good()
	common.Trials = 5
	for _, c := range []struct {
		check       conformance.Check
		asked, want int
	}{{good(), 0, 1}, {common, 0, 5}, {common, 20, 20}, {good(), 20, 20}} {
		s.plan.opts.Trials = c.asked
		if got := s.checker.newCase(c.check, nil).Trials; got != c.want {
			t.Errorf("got %d trials with --trials %d and a default of %d, want %d", got, c.asked, c.check.Trials, c.want)
		}
	}
}

// TestCaseIsSafeForManyGoroutines is only meaningful with the race detector.
func TestCaseIsSafeForManyGoroutines(t *testing.T) {
	s := newTestRun(t)
	u := &cleanUps{ctx: t.Context()}
	r := s.checker.newCase(good(), u.add)
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			r.Measure("x_total", float64(i))
			r.Note("number %d", i)
			r.DeferCleanup(func(context.Context) error { return errors.New("it is still there") })
			r.Fault(report.Fault{})
			evaluation(r).Result(nil, 0)
		})
	}
	all.Wait()
	u.run()
	if len(s.results.infraFailures) != 1 || !strings.Contains(s.results.infraFailures[0], "cleaning up after ACT-01: it is still there") {
		t.Errorf("got infrastructure failures %v, want only the failed cleanup", s.results.infraFailures)
	}
	if len(s.results.injected) != 8 {
		t.Errorf("got %d faults, want 8", len(s.results.injected))
	}
}

func TestPhasesAreInOrder(t *testing.T) {
	last := checkOf("OPS-07", conformance.Disturbs, nil)
	last.Check.Last = true
	ofTenants := checkOf("TEN-01", conformance.Disturbs, nil)
	ofTenants.Check.Last, ofTenants.Check.Area = true, tenancyArea
	judgesLoad := ofTenants
	judgesLoad.Kind = conformance.Chaos
	if priority(ofTenants) >= min(priority(last), priority(judgesLoad)) || !afterLoad(ofTenants) || afterLoad(judgesLoad) {
		t.Error("the last check of tenants does not come after all that need the load")
	}
	order := []registered{
		checkOf("ACT-01", conformance.ReadOnly, nil), checkOf("TLS-08", conformance.OwnPods, nil), checkOf("BOOT-04", conformance.Disturbs, nil),
		{Check: good(), Kind: conformance.Chaos}, last,
	}
	if !slices.IsSortedFunc(order, func(a, b registered) int { return priority(b) - priority(a) }) {
		t.Error("the priorities are not in order")
	}
	for name, edit := range map[string]func(*conformance.Check){
		"a parallel fault":       func(c *conformance.Check) { c.Concurrency = conformance.ReadOnly },
		"a parallel Last check":  func(c *conformance.Check) { c.Concurrency, c.Last = conformance.OwnPods, true },
		"an unknown concurrency": func(c *conformance.Check) { c.Concurrency = conformance.OwnPods + 1 },
	} {
		c := good()
		edit(&c)
		if err := tryToRegister(c, conformance.Chaos); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

func TestAPanickingCleanupDoesNotSkipTheOthers(t *testing.T) {
	s, undone := newTestRun(t), false
	s.runParallel(t.Context(), checkOf("ACT-01", conformance.ReadOnly, func(_ ginkgo.SpecContext, r *conformance.Case) error {
		r.DeferCleanup(func(context.Context) error { undone = true; return nil })
		r.DeferCleanup(func(context.Context) error { conformance.Prepare(errors.New("forbidden")); return nil })
		return nil
	}))
	if !undone || !slices.Equal(s.results.infraFailures, []string{"cleaning up after ACT-01: forbidden"}) {
		t.Errorf("undone: %t, failures: %q", undone, s.results.infraFailures)
	}
}
