package status

import (
	"context"
	"net/http"
	"strings"
	"time"
)

const (
	// holdProbeFor is the kubelet's shortest probe period, so the next probe arrives when the previous one has failed.
	holdProbeFor = time.Second
	// recheckEvery is the interval at which a held probe is evaluated again.
	recheckEvery = 50 * time.Millisecond
)

// probeHold is how long a request waits for a condition that is about to become true.
type probeHold time.Duration

// holdFor returns the hold of a request. The kubelet notices a change only at its next probe, up to a second later, and
// that delay extends the outage after a restart of all pods. Other clients get the current state at once.
func holdFor(r *http.Request) probeHold {
	if strings.HasPrefix(r.UserAgent(), "kube-probe/") {
		return probeHold(holdProbeFor)
	}
	return 0
}

// until evaluates passes until it is true or the hold has ended, and returns its last result.
func (h probeHold) until(ctx context.Context, passes func() bool) bool {
	end := time.Now().Add(time.Duration(h))
	for !passes() {
		if !time.Now().Before(end) {
			return false
		}
		select {
		case <-ctx.Done():
			return false
		case <-time.After(recheckEvery):
		}
	}
	return true
}
