package conformance

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// MonitorFunc records the current state of the target, and then observes it in the background until ctx ends. secrets
// are the keys and tokens that the run knows.
type MonitorFunc func(ctx context.Context, t *target.Target, secrets []leak.Needle) MonitorResult

// MonitorResult ends a monitor and evaluates what has happened since its start. It returns the same errors as a [Body].
type MonitorResult func(ctx context.Context, r *Case) error

// RecorderFunc is like a [MonitorFunc] that adds what it observes to r.Log.
type RecorderFunc func(ctx context.Context, r *Case, secrets []leak.Needle) MonitorResult

// monitor is a registered MonitorFunc or RecorderFunc. A recorder runs whether or not its check is selected.
type monitor struct {
	start    RecorderFunc
	recorder bool
}

// monitorFuncs has the registered monitors by check ID.
var monitorFuncs = map[string]monitor{}

// Monitor extends a read-only check to evidence that exists only during a disruption, such as the log of a pod that is
// deleted. The run calls start before its first restart or fault, and adds the result to the check's at its end. A
// missing permission is reported, but does not change that result. The profile failover runs the monitor without the
// check.
func Monitor(check Check, start MonitorFunc) bool {
	monitorFuncs[check.ID] = monitor{start: func(ctx context.Context, r *Case, secrets []leak.Needle) MonitorResult {
		return start(ctx, r.Target, secrets)
	}}
	return true
}

// Recorder is like [Monitor] for the evidence of a promise. Every run that disrupts Vault starts it, unless the profile
// excludes the check with "!".
func Recorder(check Check, start RecorderFunc) bool {
	monitorFuncs[check.ID] = monitor{start, true}
	return true
}

// monitorSet holds the monitors of a run.
type monitorSet struct {
	once    sync.Once
	running []registered // guarded by the session's mutex
}

// monitored reports whether the run starts the monitor of a check.
func (s *session) monitored(c Check) bool {
	if slices.Contains(s.selected, c.ID) {
		return true
	}
	return (monitorFuncs[c.ID].recorder || s.failover && !s.partial()) && !s.excludes(c)
}

// excludes reports whether the profile excludes a check with "!".
func (s *session) excludes(c Check) bool {
	included, _ := match(append([]string{c.ID}, s.globs...), []Check{c})
	return len(included) == 0
}

// startMonitors starts the monitors if next is the first check that disrupts Vault.
func (s *session) startMonitors(ctx context.Context, next registered) {
	if s.parallel == nil || next.disruption(s.traits) == "" {
		return
	}
	s.monitors.once.Do(func() {
		background, cancel := context.WithCancel(s.parallel.ctx)
		defer context.AfterFunc(ctx, cancel)()
		s.secrets.mu.Lock()
		secrets := slices.Clone(s.secrets.needles)
		s.secrets.mu.Unlock()
		for _, c := range catalogue {
			if start := monitorFuncs[c.check.ID].start; start != nil && s.monitored(c.check) {
				result := start(background, s.newCase(c.check, nil), secrets)
				c.body = withEvidence(func(ctx ginkgo.SpecContext, r *Case) error { return result(ctx, r) })
				s.mu.Lock()
				s.monitors.running = append(s.monitors.running, c)
				s.mu.Unlock()
			}
		}
	})
}

// finishMonitors adds the results of the monitors to the report. Like a gate, a check that is not selected appears
// there only if it affects the verdict.
func (s *session) finishMonitors() {
	s.mu.Lock()
	running := s.monitors.running
	interrupted := s.interrupted != ""
	s.mu.Unlock()
	if interrupted {
		return
	}
	for _, c := range running {
		monitored := s.runUnrecorded(c)
		if monitored.Denied {
			s.remark(c.check.ID + " was not fully evaluated during the restarts and faults: " + monitored.Reason)
			monitored.Status, monitored.Reason, monitored.Denied = report.Passed, "", false
			monitored.Verified = cmp.Or(c.check.Title, c.check.Assertion) + asFarAsKnown
		}
		if monitored.Status != report.Passed {
			monitored.Reason = "during the restarts and faults: " + cmp.Or(monitored.Reason, "the check did not finish")
		}
		if atRest, ran := s.result(c.check.ID); ran {
			monitored = withMonitorResult(atRest, monitored)
		} else if monitored.Status == report.Passed {
			for _, warning := range monitored.Warnings {
				s.remark(c.check.ID + ": " + warning)
			}
			continue
		}
		s.mu.Lock()
		s.results[c.check.ID] = monitored
		s.mu.Unlock()
	}
}

// withMonitorResult keeps the findings of both results, so that accepting one at rest does not hide a new one.
func withMonitorResult(result, monitored report.Check) report.Check {
	for _, warning := range monitored.TypedWarnings() {
		addWarning(&result, warning)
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
		addWarning(&result, report.Warning{Text: monitored.Reason, NotTested: true})
	}
	return result
}
