package sidecar

import (
	"context"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
)

const (
	// heartbeatAnnotation accompanies the hold of a test run, which renews it every 10 seconds. Its value is that of the
	// hold, " at " and a time. An operator's hold has no matching heartbeat, and never expires.
	heartbeatAnnotation = "vaultproof.dev/heartbeat"
	// heartbeatTimeout is how long a run's hold lasts without a new heartbeat.
	heartbeatTimeout = time.Minute
)

// holdExpiry detects the hold of a killed run. It uses only the local clock, because the run is on another machine.
type holdExpiry struct {
	heartbeat string
	readAt    time.Time
	silence   time.Duration
}

// observe takes the result of a successful poll, and reports whether the hold has expired.
func (e *holdExpiry) observe(annotations map[string]string, now time.Time) (expired bool) {
	hold, heartbeat := annotations[machine.HoldAnnotation], annotations[heartbeatAnnotation]
	if hold == "" || !strings.HasPrefix(heartbeat, hold+" at ") || heartbeat != e.heartbeat {
		*e = holdExpiry{heartbeat: heartbeat, readAt: now}
		return false
	}
	// A longer gap is an outage of the API server, during which a live run cannot renew its heartbeat either.
	e.silence += min(now.Sub(e.readAt), holdIdle)
	e.readAt = now
	return e.silence >= heartbeatTimeout
}

// removeExpired keeps an expired hold from misleading an operator, or from delaying the next unseal.
func (h *holder) removeExpired(ctx context.Context, annotations map[string]string) {
	_ = h.self.RemoveAnnotations(ctx, map[string]string{ // the next poll retries
		machine.HoldAnnotation: annotations[machine.HoldAnnotation], heartbeatAnnotation: annotations[heartbeatAnnotation],
	})
}
