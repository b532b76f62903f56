package snapshot

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

// statusInterval is how often the store's status is refreshed for alerts.
const statusInterval = 5 * time.Minute

// statusTimeout bounds one refresh, which delays snapshots.
const statusTimeout = 30 * time.Second

// Stored is the status of the store, other than its newest snapshot.
type Stored struct {
	Future int   // how many snapshots are dated in the future
	Drill  Drill // the last restore drill; zero if there was none
	// DrillDue is when the next drill is or was due. It is zero if drills are disabled.
	DrillDue time.Time
}

// refreshStatus refreshes the store's status if it is stale. A failure is only a warning, because snapshots do not depend on it.
func (t *Taker) refreshStatus(ctx context.Context) {
	if t.Stored == nil || !t.refreshedAt.IsZero() && time.Since(t.refreshedAt) < statusInterval {
		return
	}
	t.refreshedAt = time.Now()
	stored, err := delay.Within(ctx, statusTimeout, t.stored)
	switch {
	case err == nil:
		t.Stored(stored)
	case ctx.Err() == nil:
		t.Log.Warn("cannot read the list of snapshots or the restore drill result", "error", err.Error())
	}
}

func (t *Taker) stored(ctx context.Context) (s Stored, err error) {
	cluster, err := t.Source.Cluster(ctx)
	if err != nil {
		return s, err
	}
	all, err := list(ctx, t.Store, cluster)
	if err != nil {
		return s, err
	}
	for _, o := range all {
		if o.future {
			s.Future++
		}
	}
	if s.Drill, err = ReadDrill(ctx, t.Store, cluster); err != nil {
		return s, err
	}
	switch {
	case t.DrillEvery == 0:
	case s.Drill.Snapshot != "":
		s.DrillDue = s.Drill.At.Add(time.Duration(t.DrillEvery) * t.Every)
	case len(all) > s.Future: // the first one is due as soon as there is a snapshot
		s.DrillDue = time.Now().Add(-all[s.Future].age)
	}
	return s, nil
}
