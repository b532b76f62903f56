package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// findingsTimeout limits the requests of restartFindings.
const findingsTimeout = 30 * time.Second

// findingScope selects the results of restartFindings.
type findingScope struct {
	// gates adds the checks that are gates themselves. Their own bodies know more.
	gates          bool
	replacesVolume bool
	// suspected adds what does not block a restart, but can explain a failed one: the defects that the running pods
	// have too, and those that are only warnings.
	suspected bool
}

// restartFindings runs the static checks on the live objects, and returns those with a finding that blocks a
// disruption, or without evidence.
func (ck *checker) restartFindings(ctx context.Context, scope findingScope) ([]report.Check, error) {
	t := ck.vault.target
	if t == nil || t.Config == nil || cmp.Or(t.StatefulSet, t.Deployment) == "" {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	replaced, err := ck.forObjects(ctx, nil)
	if err != nil {
		return nil, err
	}
	running := sync.OnceValues(func() (*checker, error) {
		pods, err := t.Pods(ctx)
		if err != nil || len(pods) == 0 {
			return nil, cmp.Or(err, outcome.ErrNoPod)
		}
		oldest := slices.MinFunc(pods, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
		return ck.forObjects(ctx, &oldest)
	})
	var results []report.Check
	for _, c := range registry.Checks {
		isGate := c.Check.Gate == conformance.GateAlways
		declared := slices.ContainsFunc(registry.Causes[c.Check.ID], func(cause conformance.Cause) bool { return cause.Blocks != 0 })
		if isGate && !scope.gates || !isGate && !declared {
			continue
		}
		r, failure := replaced.evaluateStatic(ctx, c, beforeRestart(c))
		var blocking []error
		for _, part := range evaluation(r).Defects(failure) {
			blocks := part.Cause.Blocks == conformance.BlocksRestarts || isGate && part.Cause.Blocks == 0 ||
				part.Cause.Blocks == conformance.BlocksVolumeReplacement && scope.replacesVolume
			if part.Cause.Blocks == conformance.BlocksIfPending {
				blocks = scope.suspected || !hasFinding(ctx, running, c, part)
			}
			if blocks {
				part.Cause.ID = cmp.Or(part.Cause.ID, report.OtherCause)
				blocking = append(blocking, part.Cause.Errorf(part.Object, "%s", part.Text))
			}
		}
		for _, w := range evaluation(r).Warnings() {
			if scope.suspected && w.Cause.Blocks != 0 {
				blocking = append(blocking, w.Cause.Errorf("", "%s", w.Text))
			}
		}
		if conformance.IsFailure(failure) || blocking != nil { // the other findings must not hide a failed request
			failure = cmp.Or(errors.Join(blocking...), evaluation(r).FailedRequests())
		}
		if result := evaluation(r).Result(failure, 0); result.Status == report.Failed || result.Status == report.Inconclusive {
			results = append(results, result)
		}
	}
	return results, nil
}

// beforeRestart returns the part of a static check that can block a restart.
func beforeRestart(c registered) staticBody {
	static := registry.Statics[c.Check.ID]
	if static.BeforeRestart != nil {
		return static.BeforeRestart
	}
	return static.Body
}

// onlyLintFindings reports whether the gate of the unsealer has failed only for causes that set Blocks. Like any such
// finding, they can be accepted.
func onlyLintFindings(gate registered, result report.Check) bool {
	mustBeFixed := func(f report.Finding) bool {
		return !slices.ContainsFunc(registry.Causes[result.ID], func(c conformance.Cause) bool { return c.Blocks != 0 && c.ID == f.Cause })
	}
	return gate.Check.Gate == conformance.GateUnsealer && len(result.Findings) > 0 && !slices.ContainsFunc(result.Findings, mustBeFixed)
}

// WithPossibleCauses adds the findings of lint that can explain why Vault is unhealthy after a failure.
func (ck *checker) WithPossibleCauses(ctx context.Context, failure error) error {
	findings, _ := ck.restartFindings(ctx, findingScope{suspected: true}) // the failure stands without them
	findings = slices.DeleteFunc(findings, func(c report.Check) bool { return c.Status != report.Failed })
	if len(findings) == 0 {
		return failure
	}
	states, err := ck.vault.target.State(ctx)
	if err != nil || ck.vault.target.Healthy(states) == nil {
		return failure
	}
	for _, c := range findings {
		failure = fmt.Errorf("%w. Possible cause, from %s: %s", failure, c.ID, ck.results.describeGate(c))
	}
	return failure
}

// hasFinding reports whether the objects of a checker have a finding too. Without evidence, they do not.
func hasFinding(ctx context.Context, of func() (*checker, error), c registered, finding conformance.Defect) bool {
	objects, err := of()
	if err != nil {
		return false
	}
	r, failure := objects.evaluateStatic(ctx, c, beforeRestart(c))
	return slices.ContainsFunc(evaluation(r).Defects(failure), func(other conformance.Defect) bool {
		return other.Cause.ID == finding.Cause.ID && other.Cause.Detail == finding.Cause.Detail
	})
}

// forObjects returns a checker for the static parts of checks on the live objects. See Target.AsManifests.
func (ck *checker) forObjects(ctx context.Context, running *corev1.Pod) (*checker, error) {
	objects, err := ck.vault.target.AsManifests(ctx, running)
	if err != nil {
		return nil, outcome.Inconclusive{Cause: fmt.Errorf("cannot verify that a restarted pod would recover: %w", err)}
	}
	traits, err := objects.Traits(ctx)
	traits.Entrance = traits.Entrance || ck.plan.traits.Entrance // the run has searched other namespaces too
	static := checkerOutsideRun(objects, traits, nil)
	static.results.secrets.add(ck.results.secrets.all()...)
	return static, err
}
