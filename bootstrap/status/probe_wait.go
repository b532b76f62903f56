package status

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

const (
	// kubeletWait is the kubelet's shortest probe period, so the next probe arrives when the previous one has failed.
	kubeletWait = time.Second
	// recheckStatus is the interval at which a waiting probe reads the sidecar's status, which is in memory.
	recheckStatus = 50 * time.Millisecond
	// recheckCatchUp is longer, because each check queries up to three Vaults while they recover.
	recheckCatchUp = 200 * time.Millisecond
)

// probeWait returns how long a request waits for its condition. The kubelet notices a change only at its next probe, up
// to a second later, and that delay extends the outage after a restart of all pods. Other clients do not wait.
func probeWait(r *http.Request) time.Duration {
	if strings.HasPrefix(r.UserAgent(), "kube-probe/") {
		return kubeletWait
	}
	return 0
}

// poll evaluates passes until it is true or the timeout has elapsed, and returns its last result.
func poll(ctx context.Context, interval, timeout time.Duration, passes func() bool) bool {
	end := time.Now().Add(timeout)
	for !passes() {
		if !time.Now().Before(end) {
			return false
		}
		delay.Sleep(ctx, min(interval, time.Until(end)))
		if ctx.Err() != nil {
			return false
		}
	}
	return true
}
