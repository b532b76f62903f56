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

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/timeline"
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

// restartFindings runs the static checks on the live objects, and returns those with a finding that blocks the next
// disruption, or without evidence. The checks that are gates themselves know more, so they run only withGates.
func restartFindings(ctx context.Context, t *target.Target, next registered, withGates bool) ([]report.Check, error) {
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	replaced, err := staticSession(ctx, t, nil)
	if err != nil {
		return nil, err
	}
	running := sync.OnceValues(func() (*session, error) {
		pods, err := t.Pods(ctx)
		if err != nil || len(pods) == 0 {
			return nil, cmp.Or(err, errNoPod)
		}
		oldest := slices.MinFunc(pods, func(a, b corev1.Pod) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
		return staticSession(ctx, t, &oldest)
	})
	var results []report.Check
	for _, c := range catalogue {
		isGate := c.check.Gate == GateAlways
		declared := slices.ContainsFunc(otherProblems[c.check.ID], func(cause Cause) bool { return cause.Blocks != 0 })
		if isGate && !withGates || !isGate && !declared {
			continue
		}
		r, failure := replaced.evaluateStatic(ctx, c)
		var blocking []error
		for _, part := range split(failure, causedError{}) {
			blocks := part.cause.Blocks == BlocksRestarts || isGate && part.cause.Blocks == 0 ||
				part.cause.Blocks == BlocksVolumeReplacement && next.check.ReplacesVolume
			if part.cause.Blocks == BlocksIfPending {
				blocks = !hasFinding(ctx, running, c, part)
			}
			if blocks {
				part.cause.ID = cmp.Or(part.cause.ID, report.OtherCause)
				blocking = append(blocking, part.cause.Errorf(part.object, "%s", part.message))
			}
		}
		if IsFailure(failure) { // the other findings must not hide a failed request
			failure = cmp.Or(errors.Join(blocking...), r.failedRequests)
		}
		if result := r.result(failure, 0); result.Status == report.Failed || result.Status == report.Inconclusive {
			results = append(results, result)
		}
	}
	return results, nil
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

func staticSession(ctx context.Context, t *target.Target, running *corev1.Pod) (*session, error) {
	objects, err := t.AsManifests(ctx, running)
	if err != nil {
		return nil, inconclusive{fmt.Errorf("cannot verify that a restarted pod would recover: %w", err)}
	}
	traits, err := objects.Traits(ctx)
	return &session{target: objects, traits: traits, log: timeline.New(nil), about: report.Target{VaultVersion: traits.Version}}, err
}
