package routing

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

func TestOnlyEndpointsThatSwitchFollowTheActivePod(t *testing.T) {
	failover := func(service, before, after string) []timeline.Event {
		served := event(timeline.Operation, "read", "", 12)
		served.OK = true
		return []timeline.Event{
			event(timeline.Bound, timeline.BoundWrongPod, "8s", 0), event(timeline.Bound, timeline.BoundFailedPod, "32s", 0),
			event(timeline.Bound, timeline.BoundRecovery, "45s", 0), event(timeline.Service, "vault-active", service, 0),
			leader("a", "active", 0), leader("b", "standby", 0), endpoints(before, 0),
			leader("a", "standby", 10), leader("b", "active", 10), endpoints(after, 11), served,
		}
	}
	if !endpointsFollowed(failover(timeline.ActiveOnly, "a", "b")) {
		t.Error("endpoints that switch to the new active pod follow it")
	}
	if endpointsFollowed(failover(timeline.AllPods, "a,b", "a,b")) {
		t.Error("a Service that always routes to all pods does not follow the active pod")
	}
}
