package run

import (
	"cmp"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// repeatAfterFaults evaluates the passed checks with Check.RepeatAfterFaults again if the run injected a fault. The
// second result replaces the first unless it passes too.
func (rn *runner) repeatAfterFaults(checks []registered) {
	injected, interrupted := rn.results.state()
	due := injected && !interrupted
	for _, c := range checks {
		result, _ := rn.results.result(c.Check.ID)
		if !due || !c.Check.RepeatAfterFaults || result.Status != report.Passed {
			continue
		}
		second := rn.checker.runUnrecorded(c, rn.prepareCheck)
		if second.Status != report.Passed {
			result.Status, result.Reason = report.Inconclusive, "after the faults: "+cmp.Or(second.Reason, "the check did not finish")
			result.Verified = ""
			if second.Status == report.Failed {
				result.Status, result.Findings = report.Failed, second.Findings
			}
			rn.results.store(result)
		}
	}
}
