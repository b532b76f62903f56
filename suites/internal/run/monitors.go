package run

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// monitors observe Vault during its restarts and faults; see conformance.Recorder.
type monitors struct {
	core
	checker *checker

	once    sync.Once
	mu      sync.Mutex
	running []registered
}

func newMonitors(ck *checker) *monitors {
	return &monitors{core: ck.core, checker: ck}
}

// monitored reports whether the run starts the monitor of a check.
func (pl *planner) monitored(c conformance.Check) bool {
	return pl.selects(c.ID) || !pl.excludes(c)
}

// start starts the monitors if next is the first check that disrupts Vault.
func (m *monitors) start(ctx context.Context, next registered) {
	if m.checker.parallel == nil || next.Disruption(m.plan.traits) == "" {
		return
	}
	m.once.Do(func() {
		background, cancel := context.WithCancel(m.checker.parallel.ctx)
		defer context.AfterFunc(ctx, cancel)()
		secrets := m.results.secrets.all()
		for _, c := range registry.Checks {
			if start := registry.Monitors[c.Check.ID]; start != nil && m.plan.monitored(c.Check) {
				result := start(background, m.checker.newCase(c.Check, nil), secrets)
				c.Body = func(ctx ginkgo.SpecContext, r *conformance.Case) error { return evaluation(r).Conclude(result(ctx, r)) }
				m.mu.Lock()
				m.running = append(m.running, c)
				m.mu.Unlock()
			}
		}
	})
}

// finish adds the results of the monitors to the report. Like a gate, a check that is not selected appears
// there only if it affects the verdict.
func (m *monitors) finish(prepare preparation) {
	m.mu.Lock()
	running := m.running
	m.mu.Unlock()
	_, interrupted := m.results.state()
	if interrupted {
		return
	}
	for _, c := range running {
		monitored := m.checker.runUnrecorded(c, prepare)
		if monitored.Denied {
			m.results.remark(c.Check.ID + " was not fully evaluated during the restarts and faults: " + monitored.Reason)
			monitored.Status, monitored.Reason, monitored.Denied = report.Passed, "", false
			monitored.Verified = cmp.Or(c.Check.Title, c.Check.Assertion) + outcome.AsFarAsKnown
		}
		if monitored.Status != report.Passed {
			monitored.Reason = "during the restarts and faults: " + cmp.Or(monitored.Reason, "the check did not finish")
		}
		if atRest, ran := m.results.result(c.Check.ID); ran {
			monitored = withMonitorResult(atRest, monitored)
		} else if monitored.Status == report.Passed {
			for _, warning := range monitored.Warnings {
				m.results.remark(c.Check.ID + ": " + warning)
			}
			continue
		}
		m.results.change(func() { m.results.checks[c.Check.ID] = monitored })
	}
}

// withMonitorResult keeps the findings of both results, so that accepting one at rest does not hide a new one.
func withMonitorResult(result, monitored report.Check) report.Check {
	for _, warning := range monitored.TypedWarnings() {
		outcome.AddWarning(&result, warning)
	}
	switch {
	case monitored.Status == report.Passed && result.Status == report.Passed:
		result.Verified = cmp.Or(result.Verified, monitored.Verified)
	case monitored.Status == report.Passed:
	case monitored.Status == report.Failed && result.Status == report.Failed:
		result.Reason += "; " + monitored.Reason
		result.Findings = slices.Concat(result.Findings, monitored.Findings)
		result.BlockedBy = ""
	case monitored.Status == report.Failed, result.Status != report.Failed && result.Status != report.Inconclusive:
		monitored.Warnings, monitored.WarningDetails = result.Warnings, result.WarningDetails
		monitored.Measurements = result.Measurements
		monitored.Coverage = result.Coverage
		monitored.Omitted, monitored.Excused, monitored.Expiries = result.Omitted, result.Excused, result.Expiries
		monitored.Seconds = result.Seconds
		return monitored
	default:
		outcome.AddWarning(&result, report.Warning{Text: monitored.Reason, NotTested: true})
	}
	return result
}
