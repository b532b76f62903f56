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

	"github.com/vaultproof/vaultproof/bootstrap/storage"
	"github.com/vaultproof/vaultproof/bootstrap/vault"
)

const (
	// peerWait is how long each of the other pods may take to answer.
	peerWait = 20 * time.Second
	// goneWait is the same for one that is said to be gone for good.
	goneWait = 3 * time.Second
)

// empty returns an error if the cluster has data, or if that cannot be told.
func (r *restore) empty(ctx context.Context) error {
	r.progress.now("looking whether all pods are empty")
	if err := r.ownEmpty(ctx); err != nil {
		return err
	}
	if err := r.peersEmpty(ctx); err != nil {
		return err
	}
	if st, err := r.vault.SealStatus(ctx); err != nil || st.Initialised {
		return errors.Join(errors.New("nothing was restored: this Vault is empty, but waits to join one that answered earlier; delete this pod so that it forgets that, then run the restore again"), err)
	}
	return nil
}

func (r *restore) ownEmpty(ctx context.Context) error {
	has, err := r.vault.HasData(ctx)
	if err != nil {
		return fmt.Errorf("looking whether this Vault is empty: %w", err)
	}
	if !has {
		return nil
	}
	mark, marked, err := r.dir.Fresh()
	if err != nil && !errors.Is(err, storage.ErrGarbled) {
		return err
	}
	opened := false
	if mark.Loaded { // then clients may be at work on it already
		seal, err := r.vault.SealStatus(ctx)
		if err != nil {
			return fmt.Errorf("looking whether the sidecar has opened what an earlier restore loaded: %w", err)
		}
		opened = !seal.Sealed
	}
	if marked && mark.Purpose == storage.Restore && !opened {
		if mark.Loaded && !r.discard {
			return errors.New("nothing was restored, and nothing has to be: an earlier restore was cut short after it had loaded its snapshot, and the sidecar opens that once this command has ended; /status tells how it gets on. To give that snapshot up and restore another, run this again with -discard")
		}
		err := errors.New("an earlier restore was cut short, and what it left is about to be deleted: the sidecar sees to that once this command has ended, and /status says so; then run it again")
		if mark.Loaded {
			mark.Loaded = false
			return errors.Join(err, r.dir.Begin(mark))
		}
		return err
	}
	return fmt.Errorf("nothing was restored, %w: this Vault is initialised. If a restore was cut short before, the sidecar has finished it: check whether this is the data that you want. Only if you no longer need it, delete the volume claims of all Vault pods and then the pods: a snapshot is only restored into an empty cluster. %s", ErrHasData, keepVolumes)
}

// keepVolumes accompanies advice to delete volume claims. The snapshot is only fetched once the cluster is empty.
const keepVolumes = "The snapshot has not been verified yet: set the reclaim policy of the PersistentVolumes to Retain first, and keep them until the restore has succeeded"

// peersEmpty asks all other pods at once. One that does not answer may have data that its
// clients count on: with such a peer back, there would be two clusters.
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
		return fmt.Errorf("looking whether the other pods are empty: %w", ctx.Err())
	}
	slices.Sort(full)
	slices.Sort(empty)
	r.answered = empty
	if len(full) > 0 {
		return fmt.Errorf("nothing was restored, %w: on the volume of %s; if you no longer need that data, delete the volume claim and then the pod of each; otherwise, fix that Vault. %s", ErrHasData, strings.Join(full, " and "), keepVolumes)
	}
	for _, pod := range r.gone {
		if err := silent[pod]; err != nil {
			r.log.Warn("a pod does not answer, and its data is gone for good, as -gone-pods says: if it comes back with its old volume, there are two clusters, so delete its volume claim first", "pod", pod, "error", err.Error())
			delete(silent, pod)
		}
	}
	if len(silent) == 0 {
		return nil
	}
	pods := slices.Sorted(maps.Keys(silent))
	return fmt.Errorf("nothing was restored, %w: no answer from %s; start what can be started, and delete a pod that hangs, which keeps its data, then run the restore again; give -gone-pods %s only if that data is gone for good (%w)",
		ErrSilent, strings.Join(pods, " and "), strings.Join(append(slices.Clone(r.gone), pods...), ","), silent[pods[0]])
}

// hasData asks one pod until it answers.
func (r *restore) hasData(ctx context.Context, pod string, peer *vault.Client) (has bool, err error) {
	patience := r.peerWait
	if slices.Contains(r.gone, pod) {
		patience = min(patience, goneWait)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err = r.await(ctx, func(ctx context.Context) (bool, error) {
		has, err = peer.HasData(ctx)
		return err == nil, err
	})
	return has, err
}
