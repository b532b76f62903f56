package snapshot

import (
	"context"
	"math/rand/v2"
	"time"
)

// due returns when the next snapshot is due, based on the newest one in the store if it is valid. An overdue snapshot
// stays overdue until there is a newer one.
//
// It uses the snapshot's age by the store's clock, not just the time in its name, because nodes' clocks may differ.
// Future-dated snapshots are ignored.
func (t *Taker) due(ctx context.Context) (time.Time, error) {
	cluster, err := t.Source.Cluster(ctx)
	if err != nil {
		return time.Time{}, err
	}
	all, err := list(ctx, t.Store, cluster)
	if err != nil {
		return time.Time{}, err
	}
	now := time.Now()
	overdue := now
	if !t.report.Due.IsZero() && t.report.Due.Before(now) {
		overdue = t.report.Due
	}
	if len(all) == 0 || all[len(all)-1].future {
		return overdue, nil
	}
	newest := all[len(all)-1]
	if valid, err := t.valid(ctx, newest.Name); err != nil {
		return time.Time{}, err
	} else if !valid {
		return overdue, nil
	}
	earliest := now.Add(t.Every - newest.age)
	if t.report.Due.Sub(earliest).Abs() <= t.jitter() {
		return t.report.Due, nil
	}
	return now.Add(t.pauseBetween() - newest.age), nil
}

// pauseBetween is the time from one snapshot to the next.
func (t *Taker) pauseBetween() time.Duration {
	return t.Every + time.Duration(rand.Float64()*float64(t.jitter()))
}

func (t *Taker) jitter() time.Duration { return time.Duration(jitter * float64(t.Every)) }
