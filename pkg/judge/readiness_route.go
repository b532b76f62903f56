package judge

import (
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// ByReadiness is the detail of a [timeline.Service] event for a Service that selects all pods, of which only the active
// one is Ready.
const ByReadiness = "by-readiness"

// ReadinessFix is the fix for wrong endpoints of such a Service.
const ReadinessFix = "The Service follows the readiness probe, which did not follow the change of the active pod in " +
	"time. Lower its periodSeconds and failureThreshold, for example to 2 each."

// readinessExplains reports whether only a readiness probe can have made the endpoints of a Service wrong.
func (r *replay) readinessExplains(service string) bool {
	stray := r.latest[timeline.Endpoints][service].Detail
	return r.latest[timeline.Service][service].Detail == ByReadiness && r.leader() != "" && stray == "" &&
		len(r.foreignEndpoints(service)) == 0
}

func (r *replay) describeReadiness(service string) (string, report.Finding) {
	text := fmt.Sprintf("pod %s was active, but Service %s routed by readiness to %s",
		r.leader(), service, podList(r.endpoints(service)))
	return text, withFix(RoutingLost, ReadinessFix)
}
