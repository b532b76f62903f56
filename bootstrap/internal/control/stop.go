package control

import (
	"context"
	"time"
)

const (
	// HookSkew is how long one container waits for the other to begin a stop, if Vault has nothing to hand over.
	HookSkew = 2 * time.Second
	// ActiveSkew replaces it while Vault is active. It passes only if the other container is not being stopped, or hangs.
	ActiveSkew = 30 * time.Second
	// HandoverLimit is how long a hook waits for a handover.
	HandoverLimit = 96500 * time.Millisecond
	// maxStopAge exceeds the duration of any stop and the pod's grace period. An older time was left by a hook that did
	// not finish.
	maxStopAge = 150 * time.Second

	pollEvery = 25 * time.Millisecond
)

// BeginStop records that Vault is stopping, which makes the sidecar hand leadership over.
func (d Dir) BeginStop() error {
	return d.Update(func(s *State) { s.Process.StoppingSince, s.Handover, s.HandoverError = time.Now(), NoHandover, "" })
}

// SetHandover records the progress of the handover, and its error if it has failed.
func (d Dir) SetHandover(step Handover, failure error) error {
	return d.Update(func(s *State) {
		s.Handover = step
		if failure != nil {
			s.HandoverError = failure.Error()
		}
	})
}

// AwaitHandover is the wait of both preStop hooks. It reports whether a handover has ended.
func (d Dir) AwaitHandover(ctx context.Context) (ended bool) {
	ctx, cancel := context.WithTimeout(ctx, HandoverLimit)
	defer cancel()
	began := time.Now()
	d.Await(ctx, func(s State) bool {
		if s.StopBegun() && s.Handover != NoHandover {
			ended = s.Handover >= HandoverDone
			return ended
		}
		if s.Process.ActiveSince.IsZero() {
			return time.Since(began) >= HookSkew
		}
		return time.Since(began) >= ActiveSkew
	})
	return ended
}

// StopBegun reports whether Vault's hook has signaled that Vault is stopping.
func (s State) StopBegun() bool { return time.Since(s.Process.StoppingSince) < maxStopAge }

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
