package status

import (
	"maps"
	"time"
)

// Past is the board's state that the next process could not otherwise recover.
type Past struct {
	State    string    `json:"state"`
	Since    time.Time `json:"since"` // of the state
	Snapshot *Snapshot `json:"snapshot,omitempty"`
	// Leadership has the last move, from which the backoff of all pods is measured.
	Leadership Leadership `json:"leadership,omitzero"`
	ReadyAt    time.Time  `json:"readyAt,omitzero"`
	Keys       Keys       `json:"keys,omitzero"`
	// Warnings remain until the next process has checked their causes, so that their alerts do not resolve.
	Warnings map[WarningKind]string `json:"warnings,omitempty"`
	// Counts holds the counters by name and label, because the process may be replaced between two scrapes.
	Counts map[string]map[string]int `json:"counts,omitempty"`
}

// Past returns the state for the next process.
func (b *Board) Past() Past {
	b.mu.Lock()
	defer b.mu.Unlock()
	counts := map[string]map[string]int{}
	for name, by := range b.counts {
		counts[name] = maps.Clone(by)
	}
	return Past{
		State: b.status.State, Since: b.status.Since, Snapshot: b.snapshot, Leadership: b.leader, ReadyAt: b.readyAt, Counts: counts,
		Keys: b.keys, Warnings: maps.Clone(b.warnings),
	}
}

// Resume restores the state of the previous process. If the first Set reports the same state, its start time is kept.
func (b *Board) Resume(p Past) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.past, b.snapshot, b.leader, b.readyAt = p, p.Snapshot, p.Leadership, p.ReadyAt
	b.keys = p.Keys
	maps.Copy(b.warnings, p.Warnings)
	for name, by := range p.Counts {
		if b.metrics.counters[name] == nil {
			continue // from another version of the sidecar
		}
		for label, n := range by {
			b.count(name, label, n)
		}
	}
}
