package keys

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

// WatchInterval is how often every sidecar reads the claim. Only tests change it.
var WatchInterval = 10 * time.Second

// ErrRefused means that superseding another Vault could stop production.
var ErrRefused = errors.New("no Vault was superseded")

// Request is the intent to become the only Vault that serves. It is stored while the key store refuses writes.
type Request struct {
	// Restored is the time of the restore that made the request, if any.
	Restored time.Time `json:"restored,omitzero"`
	// Named are the Vaults to supersede even if they are running, each as NAMESPACE@CLUSTER or as its snapshots' series.
	Named []string `json:"named,omitempty"`
}

// seriesName matches the last part of a snapshot's name.
var seriesName = regexp.MustCompile(`^[0-9a-f]{8}(\.[0-9a-f]{8})?$`)

// Supersede makes the user's Vault the only one that may serve, and returns the deployments that must stop. It first
// asks through the claim whether a Vault that the request does not name is running. A sign of life in another place
// would not do: the snapshots may have been copied from where that Vault stores them.
func (u User) Supersede(ctx context.Context, request Request) (stopped []string, err error) {
	history, err := u.Read(ctx, nil)
	if err != nil || !u.governs(history) {
		return nil, err
	}
	own, others := history.members(u.deployment())
	if own.mayServe() && own.At.Before(request.Restored.Truncate(time.Second)) && len(request.Named) == 0 {
		return nil, nil // a restore in place
	}
	named, err := resolve(request.Named, history, others)
	if err != nil {
		return nil, err
	}
	ask := false
	for _, other := range others {
		if !other.mayServe() {
			continue
		}
		stopped = append(stopped, other.Deployment())
		if slices.Contains(named, other.Deployment()) {
			continue
		}
		if !other.watches {
			return nil, refusal(named, other.Deployment(), "has an earlier release, which cannot report whether it is running")
		}
		ask = true
	}
	if own.mayServe() && len(stopped) == 0 {
		return nil, nil
	}
	if ask {
		err = u.ask(ctx, history, named)
	}
	if err != nil {
		return nil, err
	}
	return stopped, u.sign(ctx, Claim{Event: Superseding, Restored: true})
}

// resolve returns the deployment of each name.
func resolve(names []string, history History, others []member) (named []string, err error) {
	var known []string
	for _, other := range others {
		known = append(known, other.Deployment())
	}
	for _, name := range names {
		deployment := name
		if seriesName.MatchString(name) {
			deployment = history.Author(name)
		}
		if !slices.Contains(known, deployment) {
			return nil, fmt.Errorf("%w: --supersede names %q, but the other Vaults with these keys are %q", ErrRefused, name, known)
		}
		named = append(named, deployment)
	}
	return named, nil
}

// ask returns an error if a Vault that is not named signs the claim within two intervals.
func (u User) ask(ctx context.Context, before History, named []string) error {
	// For earlier releases, the signature repeats whether this deployment uses the keys.
	unlisted := u.Unlisted(before)
	err := u.sign(ctx, Claim{Event: Asking, Restored: !unlisted, Retired: unlisted})
	if err != nil {
		return err
	}
	const reads = 10
	history := before
	for range reads {
		delay.Sleep(ctx, 2*WatchInterval/reads)
		history, err = u.Read(ctx, history)
		if err != nil {
			return err
		}
		for _, s := range history[len(before):] {
			alive := s.Restored && s.Event != Asking
			if alive && s.Deployment() != u.deployment() && !slices.Contains(named, s.Deployment()) {
				return refusal(named, s.Deployment(), "is running")
			}
		}
	}
	return ctx.Err()
}

func refusal(named []string, deployment, reason string) error {
	return fmt.Errorf("%w: the Vault %s has the same keys, and %s. If this Vault is meant to replace it, pass "+
		"--supersede %s, which stops it", ErrRefused, deployment, reason, strings.Join(append(named, deployment), ","))
}
