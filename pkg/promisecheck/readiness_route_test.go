package promisecheck

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestRoutingByReadiness(t *testing.T) {
	const service = "vault-active"
	failover := newRecord().at(1, timeline.Service, service, timeline.ActiveOnly).detail(ByReadiness).
		elect(10, "b").at(12, timeline.Endpoints, service, "a,b")

	fast, _ := Routing(failover.at(14, timeline.Endpoints, service, "b").served(15).until(200))
	wantPromise(t, fast, report.Held, "1 failover")

	slow, _ := Routing(failover.at(40, timeline.Endpoints, service, "b").served(41).until(200))
	wantPromise(t, slow, report.Violated, "routed by readiness to a and b, for 30s")
	if fix := slow.Violations[0].Advice.Fix; fix != ReadinessFix {
		t.Errorf("the fix is %q", fix)
	}
}
