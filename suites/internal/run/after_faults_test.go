package run

import (
	"errors"
	"testing"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestRepeatAfterFaults(t *testing.T) {
	leaks := func(ginkgo.SpecContext, *conformance.Case) error { return errors.New("a key is in the log") }
	unreadable := func(_ ginkgo.SpecContext, r *conformance.Case) error { return r.Inconclusive("the log is unreadable") }
	for name, c := range map[string]struct {
		faults int
		second conformance.Body
		status report.Status
		reason string
	}{
		"no fault":   {0, leaks, report.Passed, ""},
		"no leak":    {1, passes, report.Passed, ""},
		"leak":       {1, leaks, report.Failed, "after the faults: a key is in the log"},
		"unreadable": {1, unreadable, report.Inconclusive, "after the faults: the log is unreadable"},
	} {
		withCatalogue(t)
		s, check := newTestRun(t), checkOf("OPS-08", conformance.ReadOnly, c.second)
		check.Check.RepeatAfterFaults, s.results.injected = true, make([]report.Fault, c.faults)
		s.results.store(report.Check{ID: "OPS-08", Status: report.Passed})
		s.repeatAfterFaults([]registered{check})
		if got, _ := s.results.result("OPS-08"); got.Status != c.status || got.Reason != c.reason {
			t.Errorf("%s: %s (%q), want %s (%q)", name, got.Status, got.Reason, c.status, c.reason)
		}
	}
}
