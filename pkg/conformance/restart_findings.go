package conformance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Blocks declares that a finding of lint predicts that a restarted pod would not start, rejoin or receive traffic. Before
// each disruption, the check's [Static] part then runs on the live objects. Register the cause with [Explain].
type Blocks uint8

const (
	// BlocksRestarts blocks every restart and fault, unless the finding is accepted.
	BlocksRestarts Blocks = iota + 1
	// BlocksIfPending is like BlocksRestarts, unless the running pods have the defect too, so that a restart does not
	// make it worse.
	BlocksIfPending
	// BlocksVolumeReplacement blocks only the checks that set ReplacesVolume.
	BlocksVolumeReplacement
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
func (s *session) restartFindings(ctx context.Context, scope findingScope) ([]report.Check, error) {
	t := s.target
	if t == nil || t.Config == nil || cmp.Or(t.StatefulSet, t.Deployment) == "" {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	replaced, err := s.staticSession(ctx, nil)
	if err != nil {
		return nil, err
	}
	running := sync.OnceValues(func() (*session, error) {
		pods, err := t.Pods(ctx)
		if err != nil || len(pods) == 0 {
			return nil, cmp.Or(err, errNoPod)
		}
		oldest := slices.MinFunc(pods, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
		return s.staticSession(ctx, &oldest)
	})
	var results []report.Check
	for _, c := range catalogue {
		isGate := c.check.Gate == GateAlways
		declared := slices.ContainsFunc(otherProblems[c.check.ID], func(cause Cause) bool { return cause.Blocks != 0 })
		if isGate && !scope.gates || !isGate && !declared {
			continue
		}
		r, failure := replaced.evaluateStatic(ctx, c)
		var blocking []error
		for _, part := range split(failure, causedError{}) {
			blocks := part.cause.Blocks == BlocksRestarts || isGate && part.cause.Blocks == 0 ||
				part.cause.Blocks == BlocksVolumeReplacement && scope.replacesVolume
			if part.cause.Blocks == BlocksIfPending {
				blocks = scope.suspected || !hasFinding(ctx, running, c, part)
			}
			if blocks {
				part.cause.ID = cmp.Or(part.cause.ID, report.OtherCause)
				blocking = append(blocking, part.cause.Errorf(part.object, "%s", part.message))
			}
		}
		for _, w := range r.warnings {
			if scope.suspected && w.cause.Blocks != 0 {
				blocking = append(blocking, w.cause.Errorf("", "%s", w.Text))
			}
		}
		if IsFailure(failure) || blocking != nil { // the other findings must not hide a failed request
			failure = cmp.Or(errors.Join(blocking...), r.failedRequests)
		}
		if result := r.result(failure, 0); result.Status == report.Failed || result.Status == report.Inconclusive {
			results = append(results, result)
		}
	}
	return results, nil
}

// onlyLintFindings reports whether the gate of the unsealer has failed only for causes that set Blocks. Like any such
// finding, they can be accepted.
func onlyLintFindings(gate registered, result report.Check) bool {
	mustBeFixed := func(f report.Finding) bool {
		return !slices.ContainsFunc(otherProblems[result.ID], func(c Cause) bool { return c.Blocks != 0 && c.ID == f.Cause })
	}
	return gate.check.Gate == GateUnsealer && len(result.Findings) > 0 && !slices.ContainsFunc(result.Findings, mustBeFixed)
}

// WithPossibleCauses implements inject.Observer.
func (s *session) WithPossibleCauses(ctx context.Context, failure error) error {
	findings, _ := s.restartFindings(ctx, findingScope{suspected: true}) // the failure stands without them
	findings = slices.DeleteFunc(findings, func(c report.Check) bool { return c.Status != report.Failed })
	if len(findings) == 0 {
		return failure
	}
	states, err := s.target.State(ctx)
	if err != nil || s.target.Healthy(states) == nil {
		return failure
	}
	for _, c := range findings {
		failure = fmt.Errorf("%w. Possible cause, from %s: %s", failure, c.ID, s.describe(c))
	}
	return failure
}

// hasFinding reports whether a session's objects have a finding too. Without evidence, they do not.
func hasFinding(ctx context.Context, of func() (*session, error), c registered, finding failurePart) bool {
	s, err := of()
	if err != nil {
		return false
	}
	_, failure := s.evaluateStatic(ctx, c)
	return slices.ContainsFunc(split(failure, causedError{}), func(other failurePart) bool {
		return other.cause.ID == finding.cause.ID && other.cause.Detail == finding.cause.Detail
	})
}

// staticSession returns a session for the static checks on the live objects. See Target.AsManifests.
func (s *session) staticSession(ctx context.Context, running *corev1.Pod) (*session, error) {
	objects, err := s.target.AsManifests(ctx, running)
	if err != nil {
		return nil, inconclusive{fmt.Errorf("cannot verify that a restarted pod would recover: %w", err)}
	}
	traits, err := objects.Traits(ctx)
	traits.Entrance = traits.Entrance || s.traits.Entrance // the run has searched other namespaces too
	static := &session{target: objects, traits: traits, log: timeline.New(nil), about: report.Target{VaultVersion: traits.Version}}
	s.secrets.mu.Lock()
	defer s.secrets.mu.Unlock()
	static.keepSecret(s.secrets.needles...)
	return static, err
}
