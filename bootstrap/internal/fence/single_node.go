package fence

import (
	"context"
	"time"
)

const (
	// soloPeriod is how long the local Vault must report active without a majority before it is trusted. A Vault
	// without a quorum steps down within seconds.
	soloPeriod = 15 * time.Second
	// maxRoundGap is the longest gap between two rounds of a streak. A longer gap means that this process, and
	// perhaps Vault, was paused.
	maxRoundGap = 3 * time.Second
)

// soloStreak is a run of consecutive rounds in which the local Vault reported active without a majority.
type soloStreak struct{ first, last time.Time }

// extended returns the streak with one more round.
func (s soloStreak) extended(now time.Time) soloStreak {
	if now.Sub(s.last) > maxRoundGap {
		s.first = now
	}
	return soloStreak{s.first, now}
}

func (s soloStreak) believed() bool { return s.last.Sub(s.first) >= soloPeriod }

// peersEmpty reports whether every peer states that it is not initialized, so that none can be active.
func (f *Fence) peersEmpty(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, peer := range f.o.Peers {
		client, ok := peer.(Own)
		if !ok {
			return false
		}
		status, err := client.SealStatus(ctx)
		if err != nil || status.Initialised {
			return false
		}
	}
	return true
}
