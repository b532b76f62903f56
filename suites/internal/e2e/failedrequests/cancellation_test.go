package failedrequests

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// ACT-03 reads the Services and then the StatefulSet. The request during which the run is canceled still succeeds.
func TestObservedFailureSurvivesCancellation(t *testing.T) {
	for resource, want := range map[string]struct {
		status report.Status
		reason string
	}{
		"services":     {report.Inconclusive, "the check was stopped"},
		"statefulsets": {report.Failed, "has publishNotReadyAddresses=true"},
	} {
		synctest.Test(t, func(t *testing.T) {
			vault := healthy(t)
			vault.replace("publishNotReadyAddresses: false", "publishNotReadyAddresses: true")
			r := vault.start().mustSetUp(false)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			r.user = func(p target.Permission) bool {
				if p.Resource == resource {
					cancel()
				}
				return true
			}
			result := must(r.Evaluate(ctx, "ACT-03"))
			if ctx.Err() == nil {
				t.Fatalf("the check did not read %s", resource)
			}
			if result.Status != want.status || !strings.Contains(result.Reason, want.reason) {
				t.Errorf("canceled while reading %s, the check is %s: %s; want %v", resource, result.Status, result.Reason, want)
			}
		})
	}
}
