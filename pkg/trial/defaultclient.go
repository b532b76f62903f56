package trial

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// clientMargin is the least difference between the two clients' outages that is worth a warning: one request timeout.
const clientMargin = 2 * time.Second

// measureDefaultClient returns the outage of a client that keeps its connections, or nil if it was not measured. No
// budget applies to it. undo is when the undo began, or zero if the fault was not held.
func measureDefaultClient(ctx context.Context, r *conformance.Case, n int, res Result, undo time.Time) *report.ClientOutage {
	seen := r.Traffic.DefaultClient(res.At, res.End)
	_ = r.Traffic.StopDefaultClient(ctx) // a client that keeps running affects no result
	if !seen.Measured {
		r.NotTested("the outage of a default vault/api client was not measured in every trial: " +
			"the client was not served before the fault")
		return nil
	}
	sum := totalUntilUndo(seen.Windows, undo)
	r.Measure(Name(r, n, "default_client_outage_ms"), math.Round(sum.MS()))
	if muchLonger(sum, res.Outage) {
		// One warning in a run is enough, because the table of faults has every figure.
		_, _ = conformance.Share(ctx, r, "default client warning", func(context.Context) (bool, error) {
			r.Warn("a default vault/api client was out for %s after %s, and the prober for %s: enable HTTP/2 pings in Go "+
				"clients. They then leave a connection that no longer responds: %s",
				lengthOf(sum), res.ID, lengthOf(res.Outage), probe.HTTP2PingSetting)
			return true, nil
		})
	}
	return &report.ClientOutage{OutageMS: sum.MS(), LowerBound: sum.LowerBound(), FailedRequests: new(seen.Failed)}
}

// muchLonger reports whether the default client's outage was more than twice the prober's, or did not end by itself
// although the prober's did.
func muchLonger(client, prober probe.Window) bool {
	return client.Length() > prober.Length()+clientMargin &&
		(client.Length() > 2*prober.Length() || client.LowerBound() && !prober.LowerBound())
}

func lengthOf(w probe.Window) string {
	if w.LowerBound() {
		return fmt.Sprintf("at least %s", Round(w.Length()))
	}
	return Round(w.Length()).String()
}
