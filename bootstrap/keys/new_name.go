package keys

import (
	"context"
	"slices"
)

// Data starts under a new name if its volume was cloned into another cluster or namespace, or if its cluster's CA has
// changed. Only the earlier deployment can tell these apart, by answering.

// Moved reports whether the data last served under another name, and may be a clone.
func (u User) Moved() bool {
	return u.Served != "" && u.deployment() != "" && u.Served != u.deployment() && !u.Renamed && !u.Copy
}

// Unrecorded reports whether the claim has yet to show that the data served under another name.
func (u User) Unrecorded(h History) bool {
	r := h.roster()
	own, served := r.get(u.deployment()), r.get(u.Served)
	if !served.mayServe() || served.is(u.deployment()) {
		return false
	}
	return u.Renamed || !own.mayServe() || !own.descendsFrom(served)
}

// Predecessors returns the deployments that the data must ask before it is unsealed.
func (u User) Predecessors(h History) []string {
	if u.Served == "" || u.Renamed || u.TakingOver(h) || !u.governs(h) || !u.Standing(h).MayWrite() {
		return nil
	}
	r := h.roster()
	rivals := r.rivals(u.deployment())
	switch {
	case rivals.get(u.Served).Found():
		return []string{rivals.get(u.Served).Deployment()}
	case !r.get(u.deployment()).Found(): // the claim has lost a name
		return rivals.names()
	}
	return nil
}

// Ask requires every other Vault that has its data to sign as Serving.
func (u User) Ask(ctx context.Context, h History) error {
	// For earlier releases, the signature repeats whether this deployment uses the keys.
	listed := u.Listed(h)
	return u.sign(ctx, Claim{Event: Asking, Restored: listed, Retired: !listed})
}

// Answered returns the first of the deployments that has given a sign of life after a version, or "".
func (h History) Answered(deployments []string, after int) string {
	r := h.roster()
	i := slices.IndexFunc(deployments, func(name string) bool { return r.get(name).heard > after })
	if i < 0 {
		return ""
	}
	return deployments[i]
}
