package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// Restarted records the restart of a standby, with the active pod and the number of versions of each key store secret
// before and after it.
type Restarted struct {
	Pod        string
	Took       time.Duration
	Led, Leads string
	// LedSince and LeadsSince are when these pods became active; zero if they do not report it.
	LedSince, LeadsSince time.Time
	Before, After        map[string]int
	// Uncounted is the error if the versions could not be counted.
	Uncounted error
}

// restarts records the standby restarts of a run.
type restarts struct {
	mu   sync.Mutex
	done []Restarted
}

// restartsOf returns the record that the checks of a run share.
func restartsOf(ctx context.Context, r *conformance.Case) (*restarts, error) {
	return conformance.Share(ctx, r, "restarts of standbys", func(context.Context) (*restarts, error) { return &restarts{}, nil })
}

// RestartCounted is like Restart, and counts the key store's secret versions before and after the restart. Other
// checks get the result from All.
func RestartCounted(ctx context.Context, r *conformance.Case, pod corev1.Pod) (Restarted, error) {
	all, err := restartsOf(ctx, r)
	if err != nil {
		return Restarted{}, r.ObservationError(err)
	}
	one := Restarted{Pod: pod.Name}
	if one.Led, one.LedSince, err = active(ctx, r); err != nil {
		return one, err
	}
	if one.Led == pod.Name {
		return one, r.Inconclusive("pod %s became active, so it cannot be restarted as a standby", pod.Name)
	}
	var before, after error
	one.Before, before = r.Target.CustodyVersions(ctx)
	began := time.Now()
	if err := Restart(ctx, r, pod); err != nil {
		return one, err
	}
	one.Took = time.Since(began)
	if one.Leads, one.LeadsSince, err = active(ctx, r); err != nil {
		return one, err
	}
	one.After, after = r.Target.CustodyVersions(ctx)
	one.Uncounted = errors.Join(before, after)
	all.mu.Lock()
	defer all.mu.Unlock()
	all.done = append(all.done, one)
	return one, nil
}

// Elected reports whether there was an election during the restart, even if the same pod won it.
func (o Restarted) Elected() bool {
	return o.Led != o.Leads || !o.LedSince.IsZero() && !o.LeadsSince.IsZero() && !o.LedSince.Equal(o.LeadsSince)
}

// active returns the name of the active pod and when it became active.
func active(ctx context.Context, r *conformance.Case) (string, time.Time, error) {
	now, err := r.Target.Active(ctx)
	if err != nil {
		return "", time.Time{}, r.ObservationError(err)
	}
	client, done, err := r.Target.Pod(ctx, now.Pod.Name)
	if err != nil {
		return "", time.Time{}, r.ObservationError(err)
	}
	defer done()
	leader, err := client.Sys().LeaderWithContext(ctx)
	if err != nil {
		return "", time.Time{}, r.ObservationError(fmt.Errorf("reading sys/leader from pod %s: %w", now.Pod.Name, err))
	}
	return now.Pod.Name, leader.ActiveTime, nil
}

// All returns the run's standby restarts.
func All(ctx context.Context, r *conformance.Case) []Restarted {
	all, err := restartsOf(ctx, r)
	if err != nil {
		return nil
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Clone(all.done)
}
