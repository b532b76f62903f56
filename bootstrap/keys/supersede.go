package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// WatchInterval is how often every sidecar reads the claim. Only tests change it.
var WatchInterval = 10 * time.Second

// ErrRefused means that a request could stop a Vault that it does not name, or serve next to one.
var ErrRefused = errors.New("no Vault was superseded")

// Request is the intent to become the only Vault that serves. It is stored until it is fulfilled.
type Request struct {
	At      time.Time `json:"at"`
	Restore bool      `json:"restore,omitempty"`
	// Named are the Vaults to supersede, each as NAMESPACE@CLUSTER or as its snapshots' series.
	Named []string `json:"named,omitempty"`
	// Seen is the newest version of the claim when the request was checked, or 0 if the claim was unreadable.
	Seen int `json:"seen,omitempty"`
	// Series identifies who took the snapshot to restore. It names the lost Vault if the claim cannot.
	Series string `json:"-"`
}

var (
	// seriesName matches the last part of a snapshot's name.
	seriesName     = regexp.MustCompile(`^[0-9a-f]{8}(\.[0-9a-f]{8})?$`)
	deploymentName = regexp.MustCompile(`^[a-z0-9-]{1,63}@[0-9a-f]{8}$`)
)

// InPlace reports whether the claim shows that the user's deployment may already serve.
func (u User) InPlace(h History) bool {
	own := h.roster().get(u.deployment())
	return own.mayServe() && !own.doubtful
}

// Check returns ErrRefused unless the request names every other Vault that may serve. unread is the error of reading
// the history. needed reports whether the request must be fulfilled with [User.Supersede].
func (u User) Check(h History, unread error, request Request) (needed bool, err error) {
	for _, name := range request.Named {
		if !seriesName.MatchString(name) && !deploymentName.MatchString(name) {
			return false, fmt.Errorf("%w: --supersede %q is not the name of a Vault: omit the flag to see the name", ErrRefused, name)
		}
	}
	unnamed, gaps := len(request.Named) == 0, h.Gaps()
	switch {
	case u.deployment() == "":
		return false, nil
	case unread != nil && unnamed:
		return false, u.undecided(unread, request)
	case unread != nil:
		return true, nil
	case request.Restore && unnamed && u.InPlace(h):
		return false, nil
	case len(gaps) == 0 && !u.governs(h):
		return false, nil
	}
	_, err = u.resolve(h, request)
	if err == nil && request.Restore && unnamed && len(gaps) > 0 {
		err = u.undecided(u.Ring.Incomplete(gaps), request)
	}
	return err == nil, err
}

// Incomplete describes the gaps of a history.
func (r *Ring) Incomplete(gaps []string) error {
	return fmt.Errorf("versions %s of secret %s are disabled or destroyed", strings.Join(gaps, ", "), r.ClaimID())
}

func (u User) undecided(cause error, request Request) error {
	name := "NAME"
	if request.Restore { // a rollback's snapshot has no series, and it replaces only this deployment's data
		name = cmp.Or(request.Series, u.deployment())
	}
	return fmt.Errorf("%w: cannot determine which other Vaults have the same keys: %w. Fix that and try again. If the "+
		"Vault that this one replaces is lost, pass `--supersede %s`", ErrRefused, cause, name)
}

// resolve returns the other deployments that a request names, or ErrRefused if one that may serve is not among them.
func (u User) resolve(h History, request Request) ([]string, error) {
	r, named := h.roster(), []string{} // not nil, which would mean all others
	incomplete := slices.ContainsFunc(h, func(s Signature) bool { return !s.Found() })
	for _, name := range request.Named {
		deployment := name
		if seriesName.MatchString(name) {
			deployment = h.Author(name)
		}
		known := r.get(deployment).Found() || slices.ContainsFunc(h, func(s Signature) bool { return s.Deployment() == deployment })
		switch {
		case deployment == u.deployment(), r.get(u.deployment()).is(deployment):
		case !known && !incomplete:
			return nil, fmt.Errorf("%w: --supersede names %q, but the other Vaults that may serve from these keys are %q",
				ErrRefused, name, r.rivals(u.deployment()).names())
		case deployment != "":
			named = append(named, deployment)
		}
	}
	rivals := r.rivals(u.deployment())
	for _, rival := range rivals {
		if slices.ContainsFunc(named, rival.is) {
			continue
		}
		state := "may be running"
		if !rival.watches {
			state += " with an earlier release, which does not stop by itself (scale it to zero)"
		}
		return nil, refusal(rival.Deployment(), state, rivals)
	}
	return named, nil
}

func refusal(rival, state string, rivals roster) error {
	return fmt.Errorf("%w: the Vault %s has the same keys, and %s. If this Vault is meant to replace it, pass "+
		"`--supersede %s`", ErrRefused, rival, state, strings.Join(rivals.names(), ","))
}

// Supersede makes the user's Vault the only one that may serve, and returns the deployments that must stop. It is
// refused if another Vault has been listed or has taken over since the request was checked.
func (u User) Supersede(ctx context.Context, request Request) (stopped []string, err error) {
	h, err := u.Read(ctx, nil)
	if err != nil {
		return nil, err
	}
	needed, err := u.Check(h, nil, request)
	if !needed {
		return nil, err
	}
	named, err := u.resolve(h, request)
	if err != nil {
		return nil, err
	}
	rivals, gaps := h.roster().rivals(u.deployment()), 0
	if by := u.overtakenBy(h, request); by != "" {
		return nil, refusal(by, "has taken over since", rivals)
	}
	for _, s := range h {
		if !s.Found() {
			gaps++
		}
	}
	return rivals.names(), u.sign(ctx, Claim{Event: Superseding, Restored: true, FromSnapshot: request.Restore,
		At: request.At, Supersedes: named, Gaps: gaps})
}

// TakingOver reports whether the user's pending request lets its Vault serve, whatever the history says.
func (u User) TakingOver(h History) bool {
	return u.Pending != nil && u.overtakenBy(h, *u.Pending) == ""
}

// overtakenBy returns a deployment that may serve because it has taken over after a request, or "".
func (u User) overtakenBy(h History, request Request) string {
	rivals := h.roster().rivals(u.deployment())
	for _, s := range h {
		if s.Event == Superseding && rivals.get(s.Deployment()).Found() && request.precedes(s) {
			return s.Deployment()
		}
	}
	return ""
}

// precedes reports whether the operator made the request before a signature.
func (r Request) precedes(s Signature) bool {
	if r.Seen > 0 {
		return s.number() > r.Seen
	}
	// A time in the future shows a wrong clock, which must not prevent a reversal.
	return s.At.After(r.At) && s.At.Before(time.Now())
}
