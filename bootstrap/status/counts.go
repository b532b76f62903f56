package status

import (
	"maps"
	"time"
)

// SetLabels records the fence's desired labels and its last error, if any.
func (b *Board) SetLabels(desired map[string]string, lastError string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.keepLabels()
	l.Desired, l.LastError = maps.Clone(desired), lastError
}

// LabelsPending records the labels that are not yet written to the API server, and since when the oldest is pending.
func (b *Board) LabelsPending(pending map[string]string, since time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.keepLabels()
	l.Pending, l.PendingSince = maps.Clone(pending), since.UTC()
}

// Pending reports whether the API server still lacks a label that Vault wants.
func (b *Board) Pending() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.labels != nil && len(b.labels.Pending) > 0
}

// LabelRepaired counts one label repair on a pod.
func (b *Board) LabelRepaired(pod string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.count(labelRepairs, pod, 1)
}

// LabelFailed counts one failed API server call by the fence. kind comes from kube.Kind.
func (b *Board) LabelFailed(kind string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.count(labelErrors, kind, 1)
}

// CustodyFailed counts one step that failed because of the key store. kind comes from keys.Kind.
func (b *Board) CustodyFailed(kind string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.count(custodyErrors, kind, 1)
}

// count adds to a counter, and records the total for the next process.
func (b *Board) count(name, label string, n int) {
	if b.counts[name] == nil {
		b.counts[name] = map[string]int{}
	}
	b.counts[name][label] += n
	b.metrics.add(name, label, n)
	if name == labelRepairs {
		b.keepLabels().Repaired[label] += n
	}
}

// TokensLast records the expiry of each valid token by role name, such as provisioner. Only the active pod knows them.
func (b *Board) TokensLast(until map[string]time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expiries = maps.Clone(until)
}

// SetSnapshot records the last snapshot attempt, and counts it if it failed.
func (b *Board) SetSnapshot(s Snapshot) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.snapshot != nil && s.Name == "" { // keep the last success from an earlier term as leader
		s.Name, s.At, s.SizeBytes = b.snapshot.Name, b.snapshot.At, b.snapshot.SizeBytes
	}
	if b.snapshot != nil {
		s.Stored = b.snapshot.Stored
	}
	b.snapshot = &s
	if s.LastError != "" {
		b.count(snapshotFailures, "", 1)
	}
}

// SetStoredSnapshots records the status of the snapshot store.
func (b *Board) SetStoredSnapshots(s StoredSnapshots) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.snapshot == nil {
		b.snapshot = &Snapshot{}
	}
	b.snapshot.Stored = &s
}

// forRole returns a copy without the fields that do not apply to role.
func (s *Snapshot) forRole(role string) *Snapshot {
	if s == nil {
		return nil
	}
	shown := *s
	if role != "active" {
		shown.LastError, shown.Next, shown.Due, shown.Stored = "", time.Time{}, time.Time{}, nil
	}
	return &shown
}

func (b *Board) keepLabels() *Labels {
	if b.labels == nil {
		b.labels = &Labels{Repaired: map[string]int{}}
	}
	return b.labels
}

func (l *Labels) copy() *Labels {
	if l == nil {
		return nil
	}
	return &Labels{Desired: maps.Clone(l.Desired), Repaired: maps.Clone(l.Repaired), LastError: l.LastError,
		Pending: maps.Clone(l.Pending), PendingSince: l.PendingSince}
}
