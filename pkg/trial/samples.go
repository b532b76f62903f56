package trial

import (
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// This file is for the checks that apply a limit to every failover of a run. On two cores, the machine is overloaded
// in most failovers, so one of them would often make the check inconclusive, and only another full run could repeat it.

// Sample evaluates one failover against the check's budget. m is the state of the machine during the measurement. An
// error is inconclusive if the failover could not be measured: the machine was overloaded or the prober was late, and
// evaluate accepts the budget extended by that delay. Pass the results of all failovers to [JoinSamples].
func Sample(r *conformance.Case, m conformance.Machine, evaluate func(budget time.Duration) error) error {
	overrun := evaluate(r.Budget)
	if overrun == nil {
		return nil
	}
	res := Result{Late: m.Late, Contention: m.Contention, Vault: r.Traits, Apart: r.Traffic != nil && r.Traffic.Apart}
	// A prober that is less late than an overloaded one still measures no better than its delay.
	if evaluate(max(res.atWorst(r.Budget), r.Budget+m.Late)) != nil {
		return overrun
	}
	if why := m.Overload(); why != "" {
		return r.Overloaded("%w; but the machine was overloaded: %s", overrun, why)
	}
	return r.Overloaded("%w; but the prober started a request %s late", overrun, m.Late.Round(time.Millisecond))
}

// JoinSamples combines the results of the failovers of a run. A failure fails the check. Inconclusive failovers are
// left out and counted in a warning, unless too few remain: then the check is inconclusive.
func JoinSamples(r *conformance.Case, results []error) error {
	unmeasured := slices.DeleteFunc(slices.Clone(results), func(err error) bool {
		return err == nil || conformance.IsFailure(err)
	})
	r.Measure("unmeasured_failovers_total", float64(len(unmeasured)))
	if len(unmeasured) == 0 || slices.ContainsFunc(results, conformance.IsFailure) {
		return JoinErrors(results)
	}
	total := english.Count(len(results), "failover")
	if allowed := maxUnmeasured(len(results)); len(unmeasured) > allowed {
		return r.Inconclusive("only %d of %s could be measured, want at least %d; first unmeasured: %w",
			len(results)-len(unmeasured), total, len(results)-allowed, unmeasured[0])
	}
	r.NotTested("left out %d of %s, which could not be measured. First: %v", len(unmeasured), total, unmeasured[0])
	return nil
}

// maxUnmeasured returns a fifth of the samples, rounded to the nearest. With more, a Vault that is slow in many
// failovers could pass on a machine that is always overloaded.
func maxUnmeasured(samples int) int { return (samples + 2) / 5 }
