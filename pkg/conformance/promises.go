package conformance

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/judge"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// KeepHistoryResult makes the evaluation of the client history the evidence for the promise about writes.
func (r *Case) KeepHistoryResult(j judge.Judgement) { r.session.history.Store(&j) }

// endRecord stops observing the pods and the Services.
func (s *session) endRecord(ctx context.Context) {
	if s.stopRecord != nil {
		s.stopRecord(ctx, finishTimeout/2) // the cleanup needs the rest
	}
	if s.incomplete() {
		s.note(timeline.End, "", "stopped early")
	} else {
		s.note(timeline.End, "", "")
	}
}

// incomplete reports whether the run was interrupted, or its infrastructure failed.
func (s *session) incomplete() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.interrupted != "" || len(s.infraFailures) > 0
}

// evaluatePromises evaluates the promises over the record. Each violation becomes a finding of its check,
// whether or not that check ran, so that it is reported and accepted like any other.
func (s *session) evaluatePromises() []report.Promise {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.target == nil {
		return nil
	}
	promises := judge.Promises(s.log.Events(), s.history.Load())
	for _, p := range promises {
		unsealResult := s.results["REH-06"]
		if p.Name == report.Reunseal && p.Status == report.NotVerified && unsealResult.Status == report.Passed {
			addWarning(&unsealResult, report.Warning{Text: "the re-unseal promise is " + p.String(), NotTested: true})
			unsealResult.Verified = cmp.Or(unsealResult.Verified, unsealResult.Title+asFarAsKnown)
			s.results[unsealResult.ID] = unsealResult
		}
		for _, c := range catalogue {
			if !slices.ContainsFunc(p.Violations, func(v report.Violation) bool { return v.Check == c.check.ID }) {
				continue
			}
			r := s.newCase(c.check, nil)
			before := s.results[c.check.ID]
			unreported := p
			unreported.Violations = nil
			for i, v := range p.Violations {
				v.Object = r.objectName(v.Object)
				p.Violations[i] = v
				before = withoutWarningsOf(before, v.Cause)
				if !slices.ContainsFunc(before.Findings, func(f report.Finding) bool { return sameCause(f, v.Finding) }) {
					unreported.Violations = append(unreported.Violations, v)
				}
			}
			s.results[c.check.ID] = withMonitorResult(before, r.result(r.Violations(unreported), 0))
		}
	}
	byID := func(a, b report.Check) int { return cmp.Compare(a.ID, b.ID) }
	judge.AgreeWith(promises, slices.SortedFunc(maps.Values(s.results), byID))
	return promises
}

// withoutWarningsOf removes the warnings that a finding with the same cause replaces.
func withoutWarningsOf(result report.Check, cause string) report.Check {
	warnings := result.TypedWarnings()
	result.Warnings, result.WarningDetails = nil, nil
	for _, w := range warnings {
		if w.Cause != cause {
			addWarning(&result, w)
		}
	}
	return result
}
