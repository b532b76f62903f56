package run

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/judge"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/diagnose"
)

// reporter derives the report from the results and the record.
type reporter struct {
	plan     *planner
	vault    *subject
	results  *results
	recorder *recorder
	checker  *checker
	gates    *gates
}

func newReporter(g *gates) *reporter {
	return &reporter{plan: g.plan, vault: g.vault, results: g.results, recorder: g.checker.recorder, checker: g.checker, gates: g}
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

// assemble assembles the results. It includes every required or selected check, with the reason if it did not run.
func (rp *reporter) assemble(ended time.Time) *report.Report {
	rp.results.mu.Lock()
	defer rp.results.mu.Unlock()
	r := &report.Report{
		Schema: report.Schema, RunID: rp.vault.runID, Seed: rp.plan.seed, Started: rp.recorder.started, Ended: ended,
		Target: rp.vault.about, Profile: rp.plan.opts.Profile, Load: rp.plan.opts.Load, Capacity: rp.results.capacity, Faults: slices.Clone(rp.results.injected),
		Accepted: rp.results.accepted, LongerBudgets: rp.plan.budgets.longer, Gaps: slices.Clone(rp.results.gaps), Remarks: slices.Clone(rp.results.remarks),
		Broken: strings.Join(rp.results.infraFailures, "; "), Interrupted: rp.results.interrupted, Conditions: rp.results.conditions, LeftOut: rp.plan.leftOut(),
		Substitutions: rp.plan.opts.Substitutions, RequirePromises: rp.plan.opts.RequirePromises,
	}
	for _, c := range conformance.Checks() {
		result, ran := rp.results.checks[c.ID]
		selected := slices.Contains(rp.plan.selected, c.ID)
		switch {
		case ran:
			r.Checks = append(r.Checks, result)
		case selected || slices.Contains(rp.plan.required, c.ID):
			notRun := report.Check{
				ID: c.ID, Area: c.Area, Level: string(c.Level), Title: c.Title, Assertion: c.Assertion, Source: c.Source,
				Status: report.Skipped, Reason: rp.results.whyNoResult(selected),
			}
			// An incomplete run does not require the checks that would not have applied.
			if why, err := rp.plan.inapplicable(c); rp.plan.traits.How != nil && err == nil && why != "" {
				notRun.Reason, notRun.Inapplicable = why, true
			}
			r.Checks = append(r.Checks, notRun)
		}
	}
	if rp.plan.partial() {
		r.Chosen = slices.Sorted(slices.Values(rp.plan.selected))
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
	promises := judge.Promises(rp.recorder.log.Events(), rp.recorder.history.Load())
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
	judge.AgreeWith(promises, slices.SortedFunc(maps.Values(rp.results.checks), byID))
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
		if fix := run.Fix(c.ID, c.Remediation.Fix); fix != c.Remediation.Fix {
			checks[i].Remediation.Fix, checks[i].Remediation.Example = fix, ""
		}
	}
	return checks
}
