package run

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/diagnose"
)

// reporter derives the report from the results and the record.
type reporter struct {
	core
	recorder *recorder
	checker  *checker
	gates    *gates
}

func newReporter(g *gates) *reporter {
	return &reporter{core: g.core, recorder: g.checker.recorder, checker: g.checker, gates: g}
}

// explained returns the report without a verdict: the results, the promises, and the evidence of each trial.
func (rp *reporter) explained() *report.Report {
	promises := rp.evaluatePromises()
	r := rp.assemble(time.Now())
	r.Promises = promises
	rp.recorder.explainRun(r)
	return r
}

// advise adds the fixes that the evidence supports, and marks the findings that only follow from another one.
func (rp *reporter) advise(r *report.Report) {
	advise(r.Checks, rp.fitFixes(r, conformance.Checks()))
	linkCauses(r.Checks, r.Chosen)
}

// assemble lists the results. It includes every required or selected check, with the reason if it did not run.
func (rp *reporter) assemble(ended time.Time) *report.Report {
	pl, rs := rp.plan, rp.results
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := &report.Report{
		Schema: report.Schema, RunID: rp.vault.runID, Seed: pl.seed, Started: rp.recorder.started, Ended: ended,
		Target: rp.vault.about, Profile: pl.opts.Profile, Load: pl.opts.Load, Capacity: rs.capacity,
		Faults:   slices.Clone(rs.injected),
		Accepted: rs.accepted, LongerBudgets: pl.budgets.longer, Gaps: slices.Clone(rs.gaps),
		Remarks: slices.Clone(rs.remarks),
		Broken:  strings.Join(rs.infraFailures, "; "), Interrupted: rs.interrupted, Conditions: rs.conditions,
		LeftOut:       pl.leftOut(),
		Substitutions: pl.opts.Substitutions, RequirePromises: pl.opts.RequirePromises,
	}
	for _, c := range conformance.Checks() {
		result, ran := rs.checks[c.ID]
		selected := pl.selects(c.ID)
		switch {
		case ran:
			r.Checks = append(r.Checks, result)
		case selected || slices.Contains(pl.required, c.ID):
			notRun := report.Check{
				ID: c.ID, Area: c.Area, Level: string(c.Level), Title: c.Title, Assertion: c.Assertion, Source: c.Source,
				Status: report.Skipped, Reason: rs.whyNoResult(selected),
			}
			// An incomplete run does not require the checks that would not have applied.
			if why, err := pl.inapplicable(c); pl.traits.How != nil && err == nil && why != "" {
				notRun.Reason, notRun.Inapplicable = why, true
			}
			r.Checks = append(r.Checks, notRun)
		}
	}
	if pl.partial() {
		r.Chosen = slices.Sorted(slices.Values(pl.selection()))
	}
	slices.SortStableFunc(r.Checks, func(a, b report.Check) int { return cmp.Compare(a.ID, b.ID) })
	return r
}

// evaluatePromises evaluates the promises over the record. Each violation becomes a finding of its check,
// whether or not that check ran, so that it is reported and accepted like any other.
func (rp *reporter) evaluatePromises() []report.Promise {
	rp.results.mu.Lock()
	defer rp.results.mu.Unlock()
	if rp.vault.target == nil {
		return nil
	}
	promises := promisecheck.Promises(rp.recorder.log.Events(), rp.recorder.history.Load())
	for _, p := range promises {
		unsealResult := rp.results.checks["REH-06"]
		if p.Name == report.Reunseal && p.Status == report.NotVerified && unsealResult.Status == report.Passed {
			outcome.AddWarning(&unsealResult, report.Warning{Text: "the re-unseal promise is " + p.String(), NotTested: true})
			unsealResult.Verified = cmp.Or(unsealResult.Verified, unsealResult.Title+outcome.AsFarAsKnown)
			rp.results.checks[unsealResult.ID] = unsealResult
		}
		for _, c := range registry.Checks {
			if !slices.ContainsFunc(p.Violations, func(v report.Violation) bool { return v.Check == c.Check.ID }) {
				continue
			}
			r := rp.checker.newCase(c.Check, nil)
			before := rp.results.checks[c.Check.ID]
			unreported := p
			unreported.Violations = nil
			for i, v := range p.Violations {
				v.Object = evaluation(r).ObjectName(v.Object)
				p.Violations[i] = v
				before = withoutWarningsOf(before, v.Cause)
				if !slices.ContainsFunc(before.Findings, func(f report.Finding) bool { return outcome.SameCause(f, v.Finding) }) {
					unreported.Violations = append(unreported.Violations, v)
				}
			}
			rp.results.checks[c.Check.ID] = withMonitorResult(before, evaluation(r).Result(r.Violations(unreported), 0))
		}
	}
	byID := func(a, b report.Check) int { return cmp.Compare(a.ID, b.ID) }
	promisecheck.AgreeWith(promises, slices.SortedFunc(maps.Values(rp.results.checks), byID))
	return promises
}

// withoutWarningsOf removes the warnings that a finding with the same cause replaces.
func withoutWarningsOf(result report.Check, cause string) report.Check {
	warnings := result.TypedWarnings()
	result.Warnings, result.WarningDetails = nil, nil
	for _, w := range warnings {
		if w.Cause != cause {
			outcome.AddWarning(&result, w)
		}
	}
	return result
}

// fitFixes returns the checks with the fixes that the evidence of the run supports.
func (rp *reporter) fitFixes(r *report.Report, checks []conformance.Check) []conformance.Check {
	run := diagnose.Run{Traits: rp.plan.traits, Events: rp.recorder.log.Since(r.Ended), Faults: r.Faults, Promises: r.Promises}
	run.UnsealerFix = rp.gates.unsealerFix()
	checks = slices.Clone(checks)
	for i, c := range checks {
		checks[i].Remediation.Example = conformance.InCluster(rp.vault.target, c.Remediation.Example)
		if fix := run.Fix(c.ID, c.Remediation.Fix); fix != c.Remediation.Fix {
			checks[i].Remediation.Fix, checks[i].Remediation.Example = fix, ""
		}
	}
	return checks
}

// advise attaches to each failed result the remediation of its check, if the check has one. A blocked check gets
// the remediation of its cause, because its own headline would describe a problem that the run did not observe.
func advise(results []report.Check, checks []conformance.Check) {
	remediations := map[string]conformance.Remediation{}
	for _, c := range checks {
		remediations[c.ID] = c.Remediation
	}
	for i, result := range results {
		if result.Status != report.Failed {
			continue
		}
		cause := cmp.Or(result.BlockedBy, result.ID)
		if r := remediations[cause]; result.Advice == nil && r != (conformance.Remediation{}) {
			results[i].Advice = &report.Advice{Rank: int(r.Risk), Problem: r.Problem, Cost: r.Impact, Fix: r.Fix, Change: r.Example}
		}
		for j, f := range result.Findings {
			result.Findings[j].Advice = withDefaults(f.Advice, results[i].Advice)
		}
	}
}

// withDefaults fills in what the advice of a cause lacks from that of its check. The check's impact belongs to its
// headline, and its example to its fix.
func withDefaults(own, ofCheck *report.Advice) *report.Advice {
	if own == nil || ofCheck == nil {
		return cmp.Or(own, ofCheck)
	}
	advice := *own
	advice.Rank = cmp.Or(own.Rank, ofCheck.Rank)
	if own.Problem == "" {
		advice.Problem, advice.Cost = ofCheck.Problem, ofCheck.Cost
	}
	if own.Fix == "" {
		advice.Fix, advice.Change = ofCheck.Fix, ofCheck.Change
	}
	return &advice
}

// linkCauses makes a cause that several checks report the finding of one, and a consequence in the others. Only the
// chosen checks count, if there are any.
func linkCauses(results []report.Check, chosen []string) {
	type located struct {
		check   *report.Check
		finding *report.Finding
	}
	var all []located
	for i, c := range results {
		for j, f := range c.Findings {
			if c.BlockedBy == "" && f.BlockedBy == "" && f.Cause != report.OtherCause &&
				(len(chosen) == 0 || slices.Contains(chosen, c.ID)) {
				all = append(all, located{&results[i], &c.Findings[j]})
			}
		}
	}
	// The first one keeps the finding. That must not be an optional check, nor escape an acceptance without a cause.
	order := func(l located) (n int) {
		if l.check.Level == report.Should {
			n += 2
		}
		if !l.finding.Legacy {
			n++
		}
		return n
	}
	slices.SortStableFunc(all, func(a, b located) int {
		return cmp.Or(cmp.Compare(order(a), order(b)), cmp.Compare(a.finding.Rank(), b.finding.Rank()), cmp.Compare(a.check.ID, b.check.ID))
	})
	for _, l := range all {
		first := all[slices.IndexFunc(all, func(other located) bool { return outcome.SameCause(*l.finding, *other.finding) })]
		if first == l {
			continue
		}
		l.finding.BlockedBy = first.check.ID
		if !slices.ContainsFunc(l.check.Findings, func(f report.Finding) bool { return f.BlockedBy == "" }) {
			l.check.BlockedBy = first.check.ID
			redirect(results, l.check.ID, first.check.ID)
		}
	}
}

// redirect moves the consequences of a check that has become a consequence itself to the check that blocks it.
func redirect(results []report.Check, from, to string) {
	for i, c := range results {
		if c.Status != report.Failed || c.ID == to {
			continue
		}
		if c.BlockedBy == from {
			results[i].BlockedBy = to
		}
		for j, f := range c.Findings {
			if f.BlockedBy == from {
				c.Findings[j].BlockedBy = to
			}
		}
	}
}
