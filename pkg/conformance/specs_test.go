package conformance

import (
	"context"
	"errors"
	"flag"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"
	"github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
)

var specsOnce sync.Once

// TestSpecs runs specs of several manners with Ginkgo. Each spec waits for its own check, and a disruptive check starts
// only after the read-only checks have finished.
func TestSpecs(t *testing.T) {
	ran := false
	specsOnce.Do(func() { ran = true })
	if !ran {
		t.Skip("Ginkgo runs specs once in a process")
	}
	withCatalogue(t)
	var mu sync.Mutex
	var order []string
	note := func(what string) {
		mu.Lock()
		defer mu.Unlock()
		order = append(order, what)
	}
	check := func(id string, m Manner, body Body) {
		c := good()
		c.ID, c.Manner = id, m
		It(c, Conformance, body)
	}
	met := make(chan struct{}, 2)
	meets := func(ctx ginkgo.SpecContext, r *Case) error {
		met <- struct{}{}
		for len(met) < 2 { // wait until the other check is running too
			if ctx.Err() != nil {
				return r.ObservationError(ctx.Err())
			}
		}
		r.DeferCleanup(func(context.Context) error { note("cleaned"); return nil })
		return nil
	}
	check("BOOT-04", Disturbs, func(_ ginkgo.SpecContext, r *Case) error {
		r.DeferCleanup(func(context.Context) error { note("undone"); return nil })
		note("restart")
		return nil
	})
	check("ACT-01", ReadOnly, meets)
	check("ACT-02", ReadOnly, meets)
	check("ACT-03", ReadOnly, func(_ ginkgo.SpecContext, r *Case) error { return r.Skip("there is no ingress") })
	check("ACT-04", ReadOnly, passes)
	asserts := good()
	asserts.ID, asserts.Manner = "ACT-05", ReadOnly
	Assert(asserts, Conformance, func(_ ginkgo.SpecContext, g gomega.Gomega, _ *Case) error {
		g.Expect(0, errors.New("the API server is away")).To(gomega.Equal(1))
		return nil
	})
	s := newTestSession(t)
	s.selected = []string{"ACT-01", "ACT-02", "ACT-03", "ACT-05", "BOOT-04"}
	suite, reporter := s.ginkgoConfig(t)
	reporter.Succinct, reporter.JSONReport = true, ""
	all, err := members(s.selected, "specs", suite)
	if err != nil {
		t.Fatal(err)
	}
	s.parallel = newParallelRunner(t.Context(), all, s.performParallel)
	current = s
	defer func() { current = nil }()
	states := map[string]types.SpecState{}
	ginkgo.ReportAfterEach(func(r ginkgo.SpecReport) {
		for _, label := range r.Labels() {
			if slices.Contains(s.selected, label) {
				states[label] = r.State
				if filepath.Base(r.FileName()) != "specs_test.go" {
					t.Errorf("the location of spec %s is %s, want the place where it is registered", label, r.LeafNodeLocation)
				}
			}
		}
	})
	ginkgo.RunSpecs(quiet{}, "specs", suite, reporter)
	for id, want := range map[string]types.SpecState{
		"ACT-01": types.SpecStatePassed, "ACT-02": types.SpecStatePassed, "ACT-03": types.SpecStateSkipped, "ACT-05": types.SpecStateSkipped, "BOOT-04": types.SpecStatePassed,
	} {
		if states[id] != want {
			t.Errorf("the spec of %s ended %s, want %s", id, states[id], want)
		}
	}
	s.mustEnd(t, "ACT-03", report.Skipped, "there is no ingress")
	s.mustEnd(t, "ACT-05", report.Inconclusive, "the API server is away")
	if _, ran := s.result("ACT-04"); ran {
		t.Error("a check ran that was not selected")
	}
	if !slices.Equal(order, []string{"cleaned", "cleaned", "restart", "undone"}) {
		t.Errorf("the order was %v", order)
	}
}

// A pipeline may pass Ginkgo's retry flag to all its suites.
func TestFailedChecksAreNotRetried(t *testing.T) {
	const again = "ginkgo.flake-attempts"
	if err := flag.Set(again, "3"); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = flag.Set(again, "0") }()
	s := newTestSession(t)
	if suite, _ := s.ginkgoConfig(t); suite.FlakeAttempts != 0 {
		t.Errorf("Ginkgo may run a check %d times", suite.FlakeAttempts)
	}
	s.record(report.Check{ID: "RES-01", Status: report.Failed, Reason: "it was away for 9 s"})
	s.record(report.Check{ID: "RES-01", Status: report.Passed})
	s.mustEnd(t, "RES-01", report.Failed, "it was away for 9 s")
}
