package fault

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	// claimName is the name of the Lease. There is one per namespace, so only one run tests a Vault at a time.
	claimName = "vaultproof-run"
	// claimTTL is how long a Lease may go without renewal before its run counts as dead. The next run waits that long.
	claimTTL = 15 * time.Second
	// claimEvery is the renewal interval.
	claimEvery = 5 * time.Second
)

// ErrClaimed means that another live run is testing the same Vault.
var ErrClaimed = errors.New("another run is testing this Vault")

// errCannotListLeases means that claims cannot be evaluated, because listing Leases is forbidden.
var errCannotListLeases = errors.New("permission to list Leases is missing: apply the roles of `vaultproof setup`")

// errLeaseExpired means that a claim was not renewed in time.
var errLeaseExpired = errors.New("this run did not renew its Lease in time, possibly because its machine was suspended: " +
	"other runs may have undone its faults")

// Claim shows other runs that a run is alive and which Vault it is testing. It is a Lease in Vault's
// namespace, renewed until Release.
type Claim struct {
	env     *Env
	lease   *coordinationv1.Lease
	end     context.CancelFunc
	ended   chan struct{}
	expired atomic.Bool
}

// Claim claims the Env's Vault for this run. The claim outlives ctx. If a live run holds it, the error
// wraps ErrClaimed and names that run. A missing permission for Leases is an error too, because two runs could then
// disrupt the Vault at once.
func (e *Env) Claim(ctx context.Context) (*Claim, error) {
	lease, err := e.createClaim(ctx)
	if apierrors.IsAlreadyExists(err) {
		err = e.takeOver(ctx)
		if err == nil {
			lease, err = e.createClaim(ctx)
		}
	}
	switch {
	case errors.Is(err, ErrClaimed):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("claiming the Vault in namespace %s for this run: %w", e.Namespace, WithGrant(err, e.Namespace))
	}
	c := &Claim{env: e, lease: lease, ended: make(chan struct{})}
	// Other runs would treat a run that cannot renew its Lease as dead. Other errors are retried by renewLoop.
	if err := c.renew(ctx); apierrors.IsForbidden(err) {
		err = fmt.Errorf("renewing the Lease of this run: %w", WithGrant(err, e.Namespace))
		return nil, errors.Join(err, dropClaim(ctx, e.Client, lease))
	}
	ctx, c.end = context.WithCancel(context.WithoutCancel(ctx))
	go c.renewLoop(ctx)
	return c, nil
}

func (e *Env) createClaim(ctx context.Context) (*coordinationv1.Lease, error) {
	host, err := os.Hostname()
	if err != nil {
		host = "an unknown host"
	}
	holder := e.RunID + " on " + host
	now := metav1.NowMicro()
	seconds := int32(claimTTL / time.Second)
	return e.Client.CoordinationV1().Leases(e.Namespace).Create(ctx, &coordinationv1.Lease{
		Name: claimName, Namespace: e.Namespace, Labels: e.labels(),
		Spec: coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds, AcquireTime: &now, RenewTime: &now},
	}, metav1.CreateOptions{})
}

// takeOver deletes the claim of a dead run. It returns ErrClaimed if the run is alive.
func (e *Env) takeOver(ctx context.Context) error {
	others := &runs{client: e.Client}
	claims, err := others.claims(ctx)
	if err != nil {
		return err
	}
	for _, lease := range claims {
		if lease.Namespace != e.Namespace || lease.Name != claimName {
			continue
		}
		until, err := others.alive(ctx, lease.Labels[runLabel])
		if err != nil {
			return err
		}
		if !until.IsZero() {
			return fmt.Errorf("%w: %s holds the Lease in namespace %s until %s and renews it while it is running; "+
				"wait for that run to finish, or stop it",
				ErrClaimed, holderOf(&lease), e.Namespace, until.Local().Format(time.TimeOnly))
		}
		return dropClaim(ctx, e.Client, &lease)
	}
	return nil
}

// renewLoop renews the claim until ctx ends or the claim is lost.
func (c *Claim) renewLoop(ctx context.Context) {
	defer close(c.ended)
	tick := time.NewTicker(claimEvery)
	defer tick.Stop()
	var warn sync.Once
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		err := c.renew(ctx)
		if claimLost(err) {
			slog.Warn(errLeaseExpired.Error())
			c.expired.Store(true)
			return
		}
		if apierrors.IsForbidden(err) { // also happens briefly after an API server restart
			warn.Do(func() {
				slog.Warn("other runs may treat this run as dead and undo its faults: "+
					"grant permission to patch Leases in Vault's namespace", "why", err.Error())
			})
			continue
		}
		if err != nil && ctx.Err() == nil { // a fault may make the API server temporarily unreachable
			slog.Debug("cannot renew the run's Lease", "error", err.Error())
		}
	}
}

// renew updates the Lease's renewal time, provided that it still belongs to this run.
func (c *Claim) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, claimEvery)
	defer cancel()
	patch, err := json.Marshal([]map[string]any{
		{"op": "test", "path": "/metadata/labels/vaultproof.dev~1run", "value": c.env.RunID},
		{"op": "replace", "path": "/spec/renewTime", "value": metav1.NowMicro()},
	})
	if err != nil {
		return fmt.Errorf("encoding the Lease renewal: %w", err)
	}
	_, err = c.env.Client.CoordinationV1().Leases(c.env.Namespace).Patch(ctx, claimName, types.JSONPatchType, patch, metav1.PatchOptions{})
	return err
}

// claimLost reports whether a renewal failed because the Lease is gone or belongs to another run.
func claimLost(err error) bool { return apierrors.IsNotFound(err) || apierrors.IsInvalid(err) }

// Lost reports whether the Lease was deleted, or taken over by another run.
func (c *Claim) Lost() bool { return c != nil && c.expired.Load() }

// Release makes the Vault available to other runs. An error means that the claim had already lapsed.
func (c *Claim) Release(ctx context.Context) error {
	if c == nil {
		return nil
	}
	c.end()
	<-c.ended
	if c.Lost() || claimLost(c.renew(ctx)) {
		return errLeaseExpired
	}
	// A Lease that remains would keep the next run away.
	err := kube.DeleteOwned(ctx, c.env.Client.CoordinationV1().Leases(c.env.Namespace), c.lease, kube.EvenIfChanged)
	if owned.IsKept(err) {
		return errLeaseExpired
	}
	if err != nil {
		slog.Warn("cannot delete the run's Lease: the next run must wait until it expires",
			"seconds", claimTTL.Seconds(), "why", err.Error())
	}
	return nil
}
