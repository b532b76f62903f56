package fault

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// expiredLeases maps the UID of each Lease that this process saw expire to its last renewal time. The process does not wait
// for that Lease again unless it is renewed.
var expiredLeases sync.Map

// runs determines from their claims which runs are alive. A run claims its Vault before it creates anything, so the
// result is correct for the owner of any object that already exists.
type runs struct {
	client kubernetes.Interface
	known  map[string]time.Time // expiry times that watch has observed
}

// alive returns when a run's claim expires unless it is renewed, or the zero time if the run is dead. It can block
// for as long as the lease duration.
func (r *runs) alive(ctx context.Context, run string) (until time.Time, err error) {
	if until, known := r.known[run]; known || run == "" {
		return until, nil
	}
	if err := r.watch(ctx); err != nil {
		return time.Time{}, fmt.Errorf("determining whether run %s is still running: %w", run, err)
	}
	until = r.known[run]
	r.known[run] = until // without a claim it is dead
	return until, nil
}

// claims returns the Leases of all runs, or errCannotListLeases.
func (r *runs) claims(ctx context.Context) ([]coordinationv1.Lease, error) {
	list, err := r.client.CoordinationV1().Leases("").List(ctx, metav1.ListOptions{LabelSelector: leftovers})
	if apierrors.IsForbidden(err) {
		return nil, errCannotListLeases
	}
	if err != nil {
		return nil, fmt.Errorf("listing the Leases of runs: %w", err)
	}
	return list.Items, nil
}

// watch polls all claims until each has been renewed or has expired. It depends only on the local clock.
func (r *runs) watch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 4*claimTTL)
	defer cancel()
	if r.known == nil {
		r.known = map[string]time.Time{}
	}
	claims, err := r.claims(ctx)
	if err != nil {
		return err
	}
	open := map[string]*leaseWatch{}
	for _, lease := range claims {
		run, renewed := lease.Labels[runLabel], renewedAt(&lease)
		if _, known := r.known[run]; known {
			continue
		}
		if last, died := expiredLeases.Load(lease.UID); died && renewed.Equal(last.(time.Time)) {
			r.known[run] = time.Time{}
			continue
		}
		open[run] = &leaseWatch{timeout: claimTTL, renewed: renewed, since: time.Now()}
	}
	if len(open) == 0 {
		return nil
	}
	slog.Info("waiting for other runs to renew their Leases", "runs", len(open), "at most", claimTTL.String())
	err = wait.PollUntilContextCancel(ctx, pollEvery, false, func(ctx context.Context) (bool, error) {
		claims, err := r.claims(ctx)
		if err != nil {
			for _, w := range open {
				w.since = time.Now() // the other runs may be unable to reach the API server too
			}
			return false, nil // retry until the deadline
		}
		seen := map[string]*coordinationv1.Lease{}
		for i := range claims {
			seen[claims[i].Labels[runLabel]] = &claims[i]
		}
		for run, w := range open {
			switch lease := seen[run]; {
			case lease == nil: // it has just ended
				r.known[run] = time.Time{}
			case !renewedAt(lease).Equal(w.renewed):
				r.known[run] = renewedAt(lease).Add(claimTTL)
				slog.Info("another run is in progress: keeping its objects", "run", holderOf(lease), "namespace", lease.Namespace)
			case w.missed(w.renewed, time.Now()):
				r.known[run] = time.Time{}
				if lease.UID != "" { // an API server always sets one
					expiredLeases.Store(lease.UID, w.renewed)
				}
			default:
				continue
			}
			delete(open, run)
		}
		return len(open) == 0, nil
	})
	if err != nil {
		return fmt.Errorf("waiting for other runs to renew their Leases: %w", err)
	}
	return nil
}

// holderOf describes a claim's holder, for messages.
func holderOf(lease *coordinationv1.Lease) string {
	if lease.Spec.HolderIdentity == nil {
		return "run " + lease.Labels[runLabel]
	}
	return "run " + *lease.Spec.HolderIdentity
}

// Claimed returns the run that holds a claim on a Vault in the cluster, or "" if none exists. A run that
// died recently still counts.
func Claimed(ctx context.Context, client kubernetes.Interface) (run string, err error) {
	list, err := client.CoordinationV1().Leases("").List(ctx, metav1.ListOptions{LabelSelector: leftovers})
	if err != nil {
		return "", fmt.Errorf("listing the Leases of runs: %w", err)
	}
	for _, lease := range list.Items {
		if lease.Name == claimName {
			return holderOf(&lease), nil
		}
	}
	return "", nil
}

// Alive is like Claimed but ignores dead runs. Detecting a dead run can take as long as the lease
// duration.
func Alive(ctx context.Context, client kubernetes.Interface) (run string, err error) {
	if run, err := Claimed(ctx, client); err != nil || run == "" {
		return "", err
	}
	r := &runs{client: client}
	claims, err := r.claims(ctx)
	if err != nil {
		return "", err
	}
	for i := range claims {
		switch until, err := r.alive(ctx, claims[i].Labels[runLabel]); {
		case err != nil:
			return "", err
		case !until.IsZero():
			return holderOf(&claims[i]), nil
		}
	}
	return "", nil
}

// dropClaim deletes a claim unless it was renewed after it was read.
func dropClaim(ctx context.Context, client kubernetes.Interface, lease *coordinationv1.Lease) error {
	if err := runMarks("").Prove(lease); err != nil {
		return err
	}
	err := kube.DeleteOwned(ctx, client.CoordinationV1().Leases(lease.Namespace), lease, kube.SameVersion)
	if err != nil && !owned.IsKept(err) {
		return fmt.Errorf("deleting Lease %s/%s of a dead run: %w", lease.Namespace, lease.Name, err)
	}
	return nil
}

// anyAlive reports whether any run is alive, or may be.
func (r *recovery) anyAlive(ctx context.Context) bool {
	err := r.runs.watch(ctx)
	if errors.Is(err, errCannotListLeases) {
		return true // only a leftover makes that a failure
	}
	r.fail(err)
	for _, until := range r.runs.known {
		if !until.IsZero() {
			return true
		}
	}
	return err != nil
}

// keepsObjectsOf reports whether a run's objects must be kept, because it is alive or its state cannot be determined.
func (r *recovery) keepsObjectsOf(ctx context.Context, run string) bool {
	if r.runs == nil {
		return false
	}
	until, err := r.runs.alive(ctx, run)
	if errors.Is(err, errCannotListLeases) && errors.Is(errors.Join(r.errs...), errCannotListLeases) {
		return true // one report is enough
	}
	r.fail(err)
	return !until.IsZero() || err != nil
}

// sweepClaims deletes the claims of dead runs. It runs last, so that an interrupted recovery leaves them for the next.
func (r *recovery) sweepClaims(ctx context.Context) error {
	claims, err := r.runs.claims(ctx)
	if err != nil && !errors.Is(err, errCannotListLeases) {
		return err
	}
	for _, lease := range claims {
		if r.keepsObjectsOf(ctx, lease.Labels[runLabel]) {
			continue
		}
		err := dropClaim(ctx, r.client, &lease)
		if apierrors.IsForbidden(err) {
			continue // in another team's namespace, where it does no harm
		}
		if err != nil {
			r.fail(err)
			continue
		}
		r.removed(Ref{Kind: "Lease", Namespace: lease.Namespace, Name: lease.Name})
	}
	return nil
}
