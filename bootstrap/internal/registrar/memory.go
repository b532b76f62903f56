package registrar

import (
	"context"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

// The labels that Vault's service registration keeps.
const (
	Active      = "vault-active"
	Sealed      = "vault-sealed"
	Initialised = "vault-initialized"
	PerfStandby = "vault-perf-standby"
	Version     = "vault-version"
)

// flushFor is how long shutdown waits for the labels to be published after Vault's final announcement.
const flushFor = 2 * time.Second

// Said is a snapshot of Vault's announcements.
type Said struct {
	Labels map[string]string
	Seq    uint64    // incremented by each announcement
	At     time.Time // time of the last announcement of vault-active
}

// On reports whether Vault announced that it becomes active.
func (s Said) On() bool { return s.Labels[Active] == "true" }

// Off reports whether Vault announced that it is not active.
func (s Said) Off() bool { return s.Labels[Active] == "false" }

// Memory holds the latest announced value of each label. It is safe for concurrent use, and only Drain blocks. A nil
// Memory stands for a Vault that does not use the registrar.
type Memory struct {
	mu      sync.Mutex
	state   Said
	carried uint64 // announcements up to this number are published
	due     bool   // Vault was unsealed, and has not announced yet that it seals
	updates chan struct{}
	changed chan struct{} // closed and replaced with each change of anything
}

// NewMemory returns an empty Memory.
func NewMemory() *Memory {
	return &Memory{state: Said{Labels: map[string]string{}}, updates: make(chan struct{}, 1), changed: make(chan struct{})}
}

// Said returns a copy of the current state.
func (m *Memory) Said() Said {
	if m == nil {
		return Said{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.state
	s.Labels = maps.Clone(s.Labels)
	return s
}

// InactiveSince returns when Vault announced that it is not active, or the zero time if that is not
// its last announcement.
func (m *Memory) InactiveSince() time.Time {
	if s := m.Said(); s.Off() {
		return s.At
	}
	return time.Time{}
}

// News returns a channel that is signaled after each announcement. It is nil for a nil Memory.
func (m *Memory) News() <-chan struct{} {
	if m == nil {
		return nil
	}
	return m.updates
}

// Announce records labels that Vault sets.
func (m *Memory) Announce(labels map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.Copy(m.state.Labels, labels)
	m.state.Seq++
	if _, ok := labels[Active]; ok {
		m.state.At = time.Now()
	}
	if sealed, ok := labels[Sealed]; ok {
		m.due = sealed == "false"
	}
	m.change()
	select {
	case m.updates <- struct{}{}:
	default: // a signal is already pending
	}
}

// Learn records the labels implied by sys/health, unless an announcement after seq may have made them stale. It does
// not set vault-active, which requires more evidence.
func (m *Memory) Learn(seq uint64, h vault.Health) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state.Seq != seq {
		return
	}
	m.due = m.due || !h.Sealed
	maps.Copy(m.state.Labels, map[string]string{
		Sealed: strconv.FormatBool(h.Sealed), Initialised: strconv.FormatBool(h.Initialised),
		PerfStandby: strconv.FormatBool(h.PerfStandby), Version: sanitize(h.Version)})
	m.change()
}

// Carried records that all announcements up to seq are published.
func (m *Memory) Carried(seq uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if seq > m.carried {
		m.carried = seq
		m.change()
	}
}

func (m *Memory) change() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// Drain waits for a stopping Vault's final announcement that it is sealed, and then up to two seconds for it to be
// published, or until ctx is done. sys/health is not sufficient: it reports sealed seconds earlier, while requests are
// still finishing, and without a listener Vault would retry the announcement until it is killed.
func (m *Memory) Drain(ctx context.Context) {
	m.wait(ctx, func() bool { return !m.due })
	ctx, cancel := context.WithTimeout(ctx, flushFor)
	defer cancel()
	m.wait(ctx, func() bool { return m.carried >= m.state.Seq })
}

// LastWordDue reports whether Drain would wait for the final announcement. The next process passes it to Resume,
// because it may be stopped before it learns that Vault is unsealed.
func (m *Memory) LastWordDue() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.due
}

// Resume restores the state of a previous process; see LastWordDue.
func (m *Memory) Resume(due bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.due = due
}

// wait blocks until ok returns true. It calls ok with the lock held.
func (m *Memory) wait(ctx context.Context, ok func() bool) {
	for {
		m.mu.Lock()
		done, changed := ok(), m.changed
		m.mu.Unlock()
		if done {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
