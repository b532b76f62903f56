package target

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"
)

// sealStatusTimeout limits one sys/seal-status request, which blocks while Vault joins a Raft cluster.
const sealStatusTimeout = 2 * time.Second

// SealObservation is one observation of a pod's seal status.
type SealObservation struct {
	At time.Time
	// Status is nil if the pod did not respond; Err then has the reason.
	Status *api.SealStatusResponse
	Err    error
}

// Sealed reports whether the pod responded, is initialized and is sealed.
func (l SealObservation) Sealed() bool {
	return l.Err == nil && l.Status.Initialized && l.Status.Sealed
}

// Open reports whether the pod responded and is unsealed.
func (l SealObservation) Open() bool { return l.Err == nil && l.Status.Initialized && !l.Status.Sealed }

// String describes the observation, for messages.
func (l SealObservation) String() string {
	at := l.At.UTC().Format("15:04:05.000")
	if l.Err != nil {
		return fmt.Sprintf("at %s it did not respond: %v", at, l.Err)
	}
	return fmt.Sprintf("at %s it reported initialized=%t, sealed=%t", at, l.Status.Initialized, l.Status.Sealed)
}

// WatchSeal polls sys/seal-status on a pod until done returns true or the context ends, and returns all observations.
// A pod that does not respond is not an error, and broken connections are reopened. If the context ends first, the
// error includes the last observation.
func (t *Target) WatchSeal(
	ctx context.Context, pod string, every time.Duration, done func(SealObservation) bool,
) ([]SealObservation, error) {
	client, closeClient, err := t.Pod(ctx, pod)
	if err != nil {
		return nil, err
	}
	defer closeClient()
	return watchSeal(ctx, every, func(ctx context.Context) (*api.SealStatusResponse, error) {
		return client.Sys().SealStatusWithContext(ctx)
	}, done)
}

func watchSeal(
	ctx context.Context, every time.Duration,
	queryStatus func(context.Context) (*api.SealStatusResponse, error), done func(SealObservation) bool,
) ([]SealObservation, error) {
	var observations []SealObservation
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		limited, cancel := context.WithTimeout(ctx, sealStatusTimeout)
		status, err := queryStatus(limited)
		cancel()
		if err == nil && status == nil {
			err = errors.New("the response was empty")
		}
		observation := SealObservation{At: time.Now(), Status: status, Err: err}
		// An error caused by the end of the context is not an observation of the pod.
		if err == nil || ctx.Err() == nil {
			observations = append(observations, observation)
			if done(observation) {
				return observations, nil
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			if len(observations) == 0 {
				return nil, fmt.Errorf("watching the seal: %w", context.Cause(ctx))
			}
			return observations, fmt.Errorf("watching the seal: %w; %s", context.Cause(ctx), observations[len(observations)-1])
		}
	}
}

// SealStatus reads sys/seal-status from a pod.
func (t *Target) SealStatus(ctx context.Context, pod string) (*api.SealStatusResponse, error) {
	client, closeClient, err := t.Pod(ctx, pod)
	if err != nil {
		return nil, err
	}
	defer closeClient()
	seal, err := client.Sys().SealStatusWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading sys/seal-status from pod %s: %w", pod, err)
	}
	return seal, nil
}
