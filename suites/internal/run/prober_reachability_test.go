package run

import (
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestNoFaultUntilTheLoadReachesVault(t *testing.T) {
	now := time.Now()
	good, bad := timeline.Event{At: now, Kind: timeline.Operation, OK: true}, timeline.Event{At: now, Kind: timeline.Operation, Detail: "connection reset"}
	active, hidden := timeline.Event{Kind: timeline.Leader, Value: "active"}, timeline.Event{Kind: timeline.Leader, Subject: "vault-0", Value: "unreachable", Detail: "EOF"}
	for want, events := range map[string][]timeline.Event{"": {bad, good, active}, "none of the prober's requests succeeded": {bad, active}, "pod vault-0: EOF": {good, hidden}} {
		testutil.WantError(t, t.Name(), reached(events), want)
	}
}
