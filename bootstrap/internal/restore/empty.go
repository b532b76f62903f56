package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

const (
	// peerWait is how long each of the other pods may take to answer.
	peerWait = 20 * time.Second
	// goneWait is the timeout for a pod listed in --gone-pods.
	goneWait = 3 * time.Second
)

// empty returns an error if the cluster has data, or if that cannot be determined.
func (r *restore) empty(ctx context.Context) error {
	r.progress.now("checking that all pods are empty")
	if err := r.ownEmpty(ctx); err != nil {
		return err
	}
	if err := r.peersEmpty(ctx); err != nil {
		return err
	}
	if st, err := r.vault.SealStatus(ctx); err != nil || st.Initialised {
		return errors.Join(errors.New("nothing was restored: this Vault is empty but is waiting to join a cluster that it contacted earlier; delete this pod to clear the pending join, then run the restore again"), err)
	}
	return nil
}

func (r *restore) ownEmpty(ctx context.Context) error {
	has, err := r.vault.HasData(ctx)
	if err != nil {
		return fmt.Errorf("checking whether this Vault is empty: %w", err)
	}
	if !has {
		return nil
	}
	mark, marked, err := r.dir.Fresh()
	if err != nil && !errors.Is(err, storage.ErrGarbled) {
		return err
	}
	opened := false
	if mark.Loaded { // clients may already be using it
		seal, err := r.vault.SealStatus(ctx)
		if err != nil {
			return fmt.Errorf("checking whether the sidecar has unsealed the data from an earlier restore: %w", err)
		}
		mark.Loaded = mark.HasSnapshot(seal.Cluster)
		opened = mark.Loaded && !seal.Sealed
	}
	if marked && mark.Purpose == storage.Restore && !opened {
		if mark.Loaded && !r.discard {
			return errors.New("nothing was restored, and no restore is needed: an earlier restore was interrupted after it loaded its snapshot, and the sidecar unseals that data when this command exits; see /status for progress. To discard that snapshot and restore a different one, run this command again with --discard")
		}
		err := errors.New("an earlier restore was interrupted, and the sidecar deletes its leftover data when this command exits; follow the progress in /status, then run the restore again")
		if mark.Loaded {
			mark.Loaded = false
			return errors.Join(err, r.dir.Begin(mark))
		}
		return err
	}
	return fmt.Errorf("nothing was restored: %w: this Vault is initialized. If an earlier restore was interrupted, the sidecar has completed it: check whether this is the data that you want. A snapshot can be restored only into an empty cluster. Only if you no longer need the data, delete the PVCs of all Vault pods and then the pods. %s", ErrHasData, keepVolumes)
}

// keepVolumes accompanies advice to delete volume claims. The snapshot is only fetched once the cluster is empty.
const keepVolumes = "The snapshot has not been verified yet: before you delete a PVC, verify it with the restore " +
	"drill, as in \"Restore a snapshot\" in bootstrap/README.md. If only one pod has kept its volume, follow " +
	"\"Recover a lost quorum\" instead, which keeps the newer writes"

// peersEmpty queries all other pods concurrently. An unresponsive pod may hold live data, and its return would create
// a second cluster.
func (r *restore) peersEmpty(ctx context.Context) error {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var full, empty []string
	silent := map[string]error{}
	for pod, peer := range r.peers {
		wg.Go(func() {
			has, err := r.hasData(ctx, pod, peer)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				silent[pod] = err
			case has:
				full = append(full, pod)
			default:
				empty = append(empty, pod)
			}
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		return fmt.Errorf("checking whether the other pods are empty: %w", ctx.Err())
	}
	slices.Sort(full)
	slices.Sort(empty)
	r.answered = empty
	if len(full) > 0 {
		return fmt.Errorf("nothing was restored: %w: on the volume of %s; if you no longer need that data, delete the PVC and then the pod for each of them; otherwise, fix that Vault. %s", ErrHasData, strings.Join(full, " and "), keepVolumes)
	}
	for _, pod := range r.gone {
		if err := silent[pod]; err != nil {
			r.log.Warn("a pod is not responding, and --gone-pods declares its data permanently lost; if it returns with its old volume there will be two clusters, so delete its PVC first", "pod", pod, "error", err.Error())
			delete(silent, pod)
		}
	}
	if len(silent) == 0 {
		return nil
	}
	pods := slices.Sorted(maps.Keys(silent))
	return fmt.Errorf("nothing was restored: %w: no response from %s; start the pods that can be started and delete any hung pod (its data is kept), then run the restore again; pass --gone-pods %s only if that data is permanently lost (%w)",
		ErrSilent, strings.Join(pods, " and "), strings.Join(append(slices.Clone(r.gone), pods...), ","), silent[pods[0]])
}

// hasData polls one pod until it responds.
func (r *restore) hasData(ctx context.Context, pod string, peer *vault.Client) (has bool, err error) {
	maxWait := r.peerWait
	if slices.Contains(r.gone, pod) {
		maxWait = min(maxWait, goneWait)
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	err = r.await(ctx, func(ctx context.Context) (bool, error) {
		has, err = peer.HasData(ctx)
		return err == nil, err
	})
	return has, err
}
