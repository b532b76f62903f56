package control

import (
	"context"
	"time"
)

const (
	// HookSkew is how much later one preStop hook may start than the other. The kubelet starts them together.
	HookSkew = 2 * time.Second
	// HandoverLimit is how long Vault's hook waits for a handover that has begun.
	HandoverLimit = 96500 * time.Millisecond
	// maxStopAge exceeds the duration of any stop and the pod's grace period. An older time was left by a hook that did
	// not finish.
	maxStopAge = 150 * time.Second

	pollEvery = 25 * time.Millisecond
)

// SetHandover records the progress of the sidecar's hook.
func (d Dir) SetHandover(step Handover) error { return d.Update(func(s *State) { s.Handover = step }) }

// StopBegun reports whether Vault's hook has signaled that Vault is stopping.
func (s State) StopBegun() bool { return time.Since(s.StoppingSince) < maxStopAge }

// StopBegun is [State.StopBegun] for the current state.
func (d Dir) StopBegun() bool { return d.State().StopBegun() }

// InProgress reports whether Vault is stopping and still waits for the handover.
func (d Dir) InProgress() bool {
	s := d.State()
	return s.StopBegun() && s.Handover < HandoverDone
}

// Stopping reports whether Vault is stopping too. It waits up to HookSkew for the signal from Vault's hook.
func (d Dir) Stopping(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, HookSkew)
	defer cancel()
	return d.Await(ctx, State.StopBegun)
}

// Await reports whether the state met a condition before ctx ended.
func (d Dir) Await(ctx context.Context, condition func(State) bool) bool {
	for !condition(d.State()) {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pollEvery):
		}
	}
	return true
}
