package conformance

import (
	"cmp"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// repeatAfterFaults evaluates the passed checks with Check.RepeatAfterFaults again if the run injected a fault. The
// second result replaces the first unless it passes too.
func (s *session) repeatAfterFaults(checks []registered) {
	s.mu.Lock()
	due := len(s.injected) > 0 && s.interrupted == ""
	s.mu.Unlock()
	for _, c := range checks {
		result, _ := s.result(c.check.ID)
		if !due || !c.check.RepeatAfterFaults || result.Status != report.Passed {
			continue
		}
		second := s.runUnrecorded(c)
		if second.Status != report.Passed {
			result.Status, result.Reason = report.Inconclusive, "after the faults: "+cmp.Or(second.Reason, "the check did not finish")
			result.Verified = ""
			if second.Status == report.Failed {
				result.Status, result.Findings = report.Failed, second.Findings
			}
			s.store(result)
		}
	}
}
