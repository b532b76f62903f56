package clients

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/hashicorp/vault/api"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var _ = conformance.GuardClients(guard)

// For returns the Vault of a run.
func For(ctx context.Context, r *conformance.Case) (*Vault, error) {
	return conformance.Share(ctx, r, "clients", func(context.Context) (*Vault, error) { return Of(r.Target) })
}

// ReadMounts reads the Kubernetes auth mounts for a check.
func ReadMounts(ctx context.Context, r *conformance.Case) (Mounts, error) {
	v, err := For(ctx, r)
	if err != nil {
		return Mounts{}, err
	}
	return v.mountsWith(ctx, func(do func(*api.Client) error) error { return walk.Read(ctx, r, do) }, v.HasAdminToken())
}

// SharedLogins creates the role for logins once per run. Call it only if the run may log in.
func SharedLogins(ctx context.Context, r *conformance.Case, mounts []Mount) (*Logins, error) {
	return conformance.Share(ctx, r, "client logins", func(ctx context.Context) (*Logins, error) {
		v, err := For(ctx, r)
		if err != nil {
			return nil, err
		}
		return v.createLogins(ctx, r.Faults, mounts)
	})
}

// sharedWatch is the watch of a run. Checks that disrupt Vault run one at a time, so it needs no lock.
type sharedWatch struct {
	*Watch
	// err has the requests that failed while the clients were discovered. The next check discovers them again.
	err error
}

// guard verifies the clients around a check that restarts or breaks Vault.
func guard(ctx context.Context, r *conformance.Case) func(context.Context, bool) error {
	w, _ := conformance.Share(ctx, r, "client watch", func(context.Context) (*sharedWatch, error) { return &sharedWatch{}, nil })
	for attempt := 0; attempt < 2 && (w.Watch == nil || w.err != nil); attempt++ {
		w.Watch, w.err = watchFor(ctx, r)
	}
	if r.Unchecked("Vault's clients", w.err); w.Watch == nil {
		return nil
	}
	warn := func() {
		for _, warning := range w.Warnings() {
			r.NotTested("%s", warning)
		}
	}
	defer warn()
	if !w.Before(ctx) {
		return nil
	}
	before := restarts(ctx, r.Target)
	return func(ctx context.Context, passed bool) error {
		defer warn()
		after := restarts(ctx, r.Target)
		standbyOnly := r.Check.Restarts != "" && r.Check.Breaks == "" && before != nil
		if standbyOnly && maps.Equal(before, after) {
			return nil // the check only evaluated the restart of an earlier one
		}
		if !passed && w.serving(ctx) != nil {
			return nil // the check reports that Vault is down
		}
		samePods := maps.EqualFunc(before, after, func(int32, int32) bool { return true })
		w.overload = func(from, to time.Time) string { return r.Traffic.Machine(r.Log.Since(from), from, to).Overload() }
		err := w.After(ctx, !standbyOnly || !samePods)
		if errors.Is(err, ErrUnverified) {
			return r.ObservationError(err)
		}
		return err
	}
}

func watchFor(ctx context.Context, r *conformance.Case) (*Watch, error) {
	v, err := For(ctx, r)
	if err != nil {
		return nil, err
	}
	mounts, err := ReadMounts(ctx, r)
	if errors.Is(err, target.ErrNoActive) {
		return nil, err
	}
	var logins func() (*Logins, error)
	if r.MayLogIn() {
		logins = func() (*Logins, error) { return SharedLogins(ctx, r, mounts.All) }
	}
	w, failed := v.newWatch(ctx, r.Faults, mounts.All, err, logins)
	return w, errors.Join(failed...)
}

// restarts returns the number of container restarts of each Vault pod; nil if the pods cannot be listed.
func restarts(ctx context.Context, t *target.Target) map[types.UID]int32 {
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil
	}
	counts := map[types.UID]int32{}
	for _, pod := range pods {
		counts[pod.UID] = 0
		for _, container := range pod.Status.ContainerStatuses {
			counts[pod.UID] += container.RestartCount
		}
	}
	return counts
}
