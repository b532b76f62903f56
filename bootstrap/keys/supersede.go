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
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// WatchInterval is how often every sidecar reads the claim. Only tests change it.
var WatchInterval = 10 * time.Second

// ErrRefused means that superseding another Vault could stop production.
var ErrRefused = errors.New("no Vault was superseded")

// Request is the intent to become the only Vault that serves. It is stored until it is fulfilled.
type Request struct {
	At      time.Time `json:"at"`
	Restore bool      `json:"restore,omitempty"`
	// Named are the Vaults to supersede even if they are running, each as NAMESPACE@CLUSTER or as its snapshots' series.
	Named []string `json:"named,omitempty"`
	// Cleared is the number of signatures that preceded a successful [User.Clear].
	Cleared int `json:"cleared,omitempty"`
}

// seriesName matches the last part of a snapshot's name.
var seriesName = regexp.MustCompile(`^[0-9a-f]{8}(\.[0-9a-f]{8})?$`)

// plan is what a request means for a history.
type plan struct {
	history History
	named   []string // deployments
	rivals  []member // the other deployments that may serve
	needed  bool     // the claim must be signed
}

func (u User) plan(ctx context.Context, request Request) (p plan, err error) {
	p.history, err = u.Read(ctx, nil)
	if err != nil || !u.governs(p.history) {
		return p, err
	}
	own, others := p.history.members(u.deployment())
	if request.Restore && len(request.Named) == 0 && own.mayServe() && own.At.Before(request.At.Truncate(time.Second)) {
		return p, nil // a restore in place
	}
	var known []string
	for _, other := range others {
		known = append(known, other.Deployment())
		if other.mayServe() {
			p.rivals = append(p.rivals, other)
		}
	}
	for _, name := range request.Named {
		deployment := name
		if seriesName.MatchString(name) {
			deployment = p.history.Author(name)
		}
		if !slices.Contains(known, deployment) {
			return p, fmt.Errorf("%w: --supersede names %q, but the other Vaults with these keys are %q", ErrRefused, name, known)
		}
		p.named = append(p.named, deployment)
	}
	p.needed = !own.mayServe() || len(p.rivals) > 0
	return p, nil
}

// Clear returns ErrRefused if a Vault that the request does not name may be running. It asks through the claim. A sign
// of life in another place would not do: the snapshots may have been copied from where that Vault stores them.
func (u User) Clear(ctx context.Context, request *Request) error {
	p, err := u.plan(ctx, *request)
	if err != nil {
		return err
	}
	unnamed := slices.DeleteFunc(p.rivals, func(m member) bool { return slices.Contains(p.named, m.Deployment()) })
	for _, rival := range unnamed {
		if !rival.watches {
			return p.refusal(rival.Claim, "has an earlier release, which neither reports that it is running nor stops by "+
				"itself (scale it to zero)")
		}
	}
	if len(unnamed) > 0 {
		err = u.ask(ctx, p)
	}
	if errors.Is(err, custody.ErrDenied) {
		return p.refusal(unnamed[0].Claim, fmt.Sprintf("cannot be asked whether it is running (%v)", err))
	}
	if err == nil {
		request.Cleared = len(p.history)
	}
	return err
}

// ask gives the other sidecars two intervals to respond.
func (u User) ask(ctx context.Context, p plan) error {
	// For earlier releases, the signature repeats whether this deployment uses the keys.
	listed := u.Listed(p.history)
	err := u.sign(ctx, Claim{Event: Asking, Restored: listed, Retired: !listed})
	const reads = 10
	for read, history := 0, p.history; read < reads && err == nil; read++ {
		delay.Sleep(ctx, 2*WatchInterval/reads)
		history, err = u.Read(ctx, history)
		if err == nil {
			err = u.objection(p, history[len(p.history):])
		}
	}
	return err
}

// objection returns ErrRefused if the signatures include a sign of life of a Vault that is not named.
func (u User) objection(p plan, later History) error {
	for _, s := range later {
		if s.Restored && s.Event != Asking && s.Deployment() != u.deployment() && !slices.Contains(p.named, s.Deployment()) {
			return p.refusal(s.Claim, "is running")
		}
	}
	return nil
}

func (p plan) refusal(rival Claim, reason string) error {
	return fmt.Errorf("%w: the Vault %s has the same keys, and %s. If this Vault is meant to replace it, pass "+
		"--supersede %s", ErrRefused, rival.Deployment(), reason, strings.Join(append(p.named, rival.Deployment()), ","))
}

// Supersede makes the user's Vault the only one that may serve, and returns the deployments that must stop. The request
// must be cleared. It is refused if another Vault has shown a sign of life or has taken over since.
func (u User) Supersede(ctx context.Context, request Request) (stopped []string, err error) {
	p, err := u.plan(ctx, request)
	if err != nil || !p.needed {
		return nil, err
	}
	for _, s := range p.history {
		// A time in the future shows a wrong clock, which must not prevent a reversal.
		if s.Event == Superseding && s.Deployment() != u.deployment() && s.At.After(request.At) && s.At.Before(time.Now()) {
			return nil, p.refusal(s.Claim, "has taken over since")
		}
	}
	err = u.objection(p, p.history[min(request.Cleared, len(p.history)):])
	if err != nil {
		return nil, err
	}
	for _, rival := range p.rivals {
		stopped = append(stopped, rival.Deployment())
	}
	return stopped, u.sign(ctx, Claim{Event: Superseding, Restored: true, FromSnapshot: request.Restore, At: request.At})
}
