package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// dailies returns the names of the first snapshot of the newest day, and of each of KeepDays days before it. It counts
// only days that have a snapshot, so that neither a long outage nor a wrong clock makes all of them expire.
func (t *Taker) dailies(all []dated) (names []string) {
	if t.KeepDays == 0 {
		return nil
	}
	previous := ""
	for _, one := range all {
		day := one.at.UTC().Format(time.DateOnly)
		if !one.future && day != previous {
			names, previous = append(names, one.Name), day
		}
	}
	return names[max(len(names)-1-t.KeepDays, 0):]
}

// beyondKeep returns the snapshots other than the newest Keep, oldest first, divided into the expired and the daily
// ones. It omits the last verified and the last restored one.
func (t *Taker) beyondKeep(ctx context.Context, cluster string, all []dated) (expired, daily []string, err error) {
	drill, err := ReadDrill(ctx, t.Store, cluster)
	if err != nil {
		return nil, nil, err
	}
	dailies := t.dailies(all)
	for _, old := range all[:max(len(all)-t.Keep, 0)] {
		switch {
		case old.Name == t.checked.Name && t.checked.Whole, old.Name == drill.Restored:
		case slices.Contains(dailies, old.Name):
			daily = append(daily, old.Name)
		default:
			expired = append(expired, old.Name)
		}
	}
	return expired, daily, nil
}

// prune deletes a cluster's expired snapshots. It never deletes other clusters' snapshots, including those of a Vault
// that was lost in a disaster.
func (t *Taker) prune(ctx context.Context, cluster string) error {
	all, err := list(ctx, t.Store, cluster)
	if err != nil {
		return err
	}
	expired, _, err := t.beyondKeep(ctx, cluster, all)
	if err != nil {
		return err
	}
	return t.deleteAll(ctx, cluster, expired)
}

// makeRoom deletes the expired snapshots from a full store. If there are none, it deletes the oldest daily one, because
// the backups would otherwise stop. It returns the error full if it can delete nothing.
func (t *Taker) makeRoom(ctx context.Context, cluster string, full error) error {
	full = fmt.Errorf("%w; expand the volume, or lower SNAPSHOT_KEEP", full)
	all, err := list(ctx, t.Store, cluster)
	if err != nil || len(all) <= t.Keep {
		return errors.Join(full, err)
	}
	// An older one may be the last that is good.
	valid, err := t.valid(ctx, all[len(all)-1].Name)
	if err != nil || !valid {
		return errors.Join(fmt.Errorf("%w: the newest snapshot could not be verified, so older snapshots are kept", full), err)
	}
	expired, daily, err := t.beyondKeep(ctx, cluster, all)
	if len(expired) == 0 && len(daily) > 0 {
		expired = daily[:1]
		t.Log.Warn("the volume is full, so the oldest daily snapshot is deleted early: "+
			"expand the volume, or lower SNAPSHOT_KEEP_DAYS", "name", expired[0])
	}
	if err == nil {
		err = t.deleteAll(ctx, cluster, expired)
	}
	if err != nil || len(expired) == 0 {
		return errors.Join(full, err)
	}
	return nil
}

func (t *Taker) deleteAll(ctx context.Context, cluster string, names []string) error {
	var errs []error
	for _, name := range names {
		err := deleteOwned(ctx, t.Store, cluster, name)
		if err == nil {
			t.Log.Info("old snapshot deleted", "name", name)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
