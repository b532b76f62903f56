package run

import (
	"context"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestMonitorResults(t *testing.T) {
	leaks := func(context.Context, *conformance.Case) error {
		return conformance.Cause{ID: "leak"}.Errorf("", "a key is in the log")
	}
	unchecked := func(err error) conformance.MonitorResult {
		return func(_ context.Context, r *conformance.Case) error { r.Unchecked("Secrets", err); return nil }
	}
	denied := unchecked(outcome.MissingPermission{Verb: "list", Resource: "secrets"})
	failover := []string{failoverProfile}
	for name, c := range map[string]struct {
		globs        []string
		atRest, want report.Status // empty if the check is not in the report
		body         conformance.MonitorResult
		findings     int
		remark       string
	}{
		"clean":                  {atRest: report.Passed, body: unchecked(nil), want: report.Passed},
		"leak":                   {atRest: report.Passed, body: leaks, want: report.Failed, findings: 1},
		"leak after a failure":   {atRest: report.Failed, body: leaks, want: report.Failed, findings: 2},
		"leak after no result":   {atRest: report.Inconclusive, body: leaks, want: report.Failed, findings: 1},
		"clean after no result":  {atRest: report.Inconclusive, body: unchecked(nil), want: report.Inconclusive},
		"failed request":         {atRest: report.Passed, body: unchecked(context.DeadlineExceeded), want: report.Inconclusive},
		"failover, clean":        {globs: failover, body: unchecked(nil)},
		"failover, leak":         {globs: failover, body: leaks, want: report.Failed, findings: 1},
		"failover, denied":       {globs: failover, body: denied, remark: "lacks permission to list secrets"},
		"not selected":           {body: leaks, want: report.Failed, findings: 1},
		"excluded":               {globs: []string{"*", "!OWN-08"}, body: leaks},
		"failover, but excluded": {globs: []string{failoverProfile, "!OWN-*"}, body: leaks},
	} {
		t.Run(name, func(t *testing.T) {
			withCatalogue(t)
			s, check, starts := newTestRun(t), checkOf("OWN-08", conformance.ReadOnly, passes), 0
			registry.Checks = append(registry.Checks, check)
			conformance.Recorder(check.Check, func(context.Context, *conformance.Case, []leak.Needle) conformance.MonitorResult {
				starts++
				return c.body
			})
			defer delete(registry.Monitors, "OWN-08")
			s.checker.parallel, s.plan.globs, s.plan.failover = newParallelRunner(t.Context(), nil, nil), c.globs, c.globs != nil
			if c.atRest != "" {
				result := report.Check{ID: "OWN-08", Status: c.atRest}
				if c.atRest == report.Failed {
					result.Findings = []report.Finding{{Cause: "verbose"}}
				}
				s.plan.selected = append(s.plan.selected, result.ID)
				s.results.store(result)
			}
			s.checker.runUnrecorded(check, s.prepareCheck)
			if starts > 0 {
				t.Fatal("a read-only check started the monitor")
			}
			for range 2 {
				s.monitors.start(t.Context(), registered{Check: conformance.Check{Restarts: "restarts a standby"}})
			}
			s.monitors.finish(s.prepareCheck)
			got, _ := s.results.result("OWN-08")
			if starts > 1 {
				t.Errorf("the monitor started %d times, want at most once", starts)
			}
			if got.Status != c.want || len(got.Findings) != c.findings {
				t.Errorf("got %+v, want %s with %d findings", got, c.want, c.findings)
			}
			if !strings.Contains(strings.Join(s.results.remarks, " "), c.remark) {
				t.Errorf("got remarks %q, want %q", s.results.remarks, c.remark)
			}
		})
	}
}
