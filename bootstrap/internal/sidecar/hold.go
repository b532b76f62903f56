package sidecar

import (
	"context"
	"os"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
)

const (
	// holdEvery is how often the hold annotation is polled while Vault is not unsealed.
	holdEvery = time.Second
	// holdIdle is the interval while Vault is unsealed. It keeps the cached value recent for an API server outage.
	holdIdle = 10 * time.Second
	// holdWait bounds how long unsealing a newly started Vault waits for the API server.
	holdWait = 400 * time.Millisecond
	// holdTimeout bounds one poll, and how long unsealing waits for the API server if Vault was unsealed until now:
	// an operator sealed it, and may have set a hold first.
	holdTimeout = 3 * time.Second
)

// Self is the sidecar's own pod in Kubernetes.
type Self interface {
	Annotations(ctx context.Context) (map[string]string, error)
	// RemoveAnnotations removes the annotations if they all still have these values.
	RemoveAnnotations(ctx context.Context, annotations map[string]string) error
	// Delete deletes the pod, so that its controller recreates it.
	Delete(ctx context.Context) error
}

// holder caches the pod's hold annotation. It polls in the background, so that a hung API server delays unsealing only
// once, by at most holdWait. The last value read stays in effect until the next successful poll.
type holder struct {
	self Self
	file string // persists the hold across container restarts; may be empty

	expiry holdExpiry // used only by poll, which never runs concurrently

	mu       sync.Mutex
	held     bool
	reason   string
	seen     time.Time // start of the poll that returned held and reason
	polledAt time.Time // start of the last poll
	done     chan struct{}
}

// get returns the cached hold.
func (h *holder) get() (held bool, reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.held, h.reason
}

// refresh starts a poll, unless one is running or the last one started less than every ago. done is closed when the
// poll ends.
func (h *holder) refresh(ctx context.Context, now time.Time, every time.Duration) (done <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.done != nil {
		select {
		case <-h.done:
		default:
			return h.done
		}
		if now.Sub(h.polledAt) < every {
			return h.done
		}
	}
	h.polledAt, h.done = now, make(chan struct{})
	go h.poll(context.WithoutCancel(ctx), now, h.done)
	return h.done
}

func (h *holder) poll(ctx context.Context, now time.Time, done chan struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(ctx, holdTimeout)
	defer cancel()
	annotations, err := h.self.Annotations(ctx)
	if err != nil {
		return // keep the cached value
	}
	reason, held := annotations[machine.HoldAnnotation]
	expired := h.expiry.observe(annotations, now)
	if expired {
		h.removeExpired(ctx, annotations)
		reason, held = "", false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.held != held || h.reason != reason {
		h.keep(held, reason)
	}
	h.held, h.reason, h.seen = held, reason, now
}

// keep persists the hold or its absence. If that fails, a container that starts during an API server outage unseals
// Vault, as it would without a file.
func (h *holder) keep(held bool, reason string) {
	switch {
	case h.file == "":
	case held:
		_ = os.WriteFile(h.file, []byte(reason), 0o600)
	default:
		_ = os.Remove(h.file)
	}
}

// loadPersisted loads the hold that a previous run of the container persisted.
func (h *holder) loadPersisted() {
	if h.file == "" {
		return
	}
	if reason, err := os.ReadFile(h.file); err == nil {
		h.held, h.reason = true, string(reason)
	}
}

// since reports whether the cached value is from a poll that started at t or later.
func (h *holder) since(t time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.seen.Before(t)
}

// hold records in the facts whether Vault must stay sealed. For a newly sealed Vault it briefly waits for a fresh poll,
// because an operator who seals Vault on purpose sets the annotation first.
func (s *Sidecar) hold(ctx context.Context, now time.Time) {
	if s.holder == nil {
		return
	}
	f := &s.facts
	sealed := f.AwaitsStart || (f.Answers && f.Initialised && f.Sealed)
	maxWait := holdWait
	if s.open {
		maxWait = holdTimeout
	}
	s.open = f.Answers && !f.Sealed
	switch {
	case sealed && s.heldAt.IsZero():
		s.heldAt = now
		for range 2 { // the first poll may have started too early
			if s.holder.since(now) || !wait(ctx, s.holder.refresh(ctx, now, 0), maxWait) {
				break
			}
		}
	case s.open:
		s.heldAt = time.Time{}
		s.holder.refresh(ctx, now, holdIdle)
	default:
		s.holder.refresh(ctx, now, holdEvery)
	}
	f.Held, f.Hold = s.holder.get()
	if f.Held && sealed {
		s.unsealer.Wipe() // discard prefetched keys
	}
}

// wait reports whether done was closed in time.
func wait(ctx context.Context, done <-chan struct{}, atMost time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(atMost):
	case <-ctx.Done():
	}
	return false
}
