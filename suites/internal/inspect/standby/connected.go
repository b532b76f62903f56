// Package standby restarts standbys gracefully, as a rolling update does, and verifies that they recover: unsealed,
// in the Raft cluster and connected to the active pod.
package standby

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// healthTimeout limits the queries to one pod.
const healthTimeout = 5 * time.Second

// Connected returns an error if a standby reports that it lost the active pod or was removed from the cluster. Vault
// reports that from 1.19 on. Older versions and OpenBao report only whether a standby knows an active pod.
func Connected(ctx context.Context, t *target.Target, states []target.PodState) error {
	for _, s := range states {
		if s.IsSelf || !s.Unsealed() {
			continue
		}
		if err := checkConnected(ctx, t, s.Pod.Name); err != nil {
			return err
		}
	}
	return nil
}

// checkConnected reads and evaluates sys/health and sys/leader of a standby.
func checkConnected(ctx context.Context, t *target.Target, pod string) error {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	client, done, err := t.Pod(ctx, pod)
	if err != nil {
		return err
	}
	defer done()
	health, err := client.Sys().HealthWithContext(ctx)
	if err != nil {
		return fmt.Errorf("reading sys/health from standby %s: %w", pod, err)
	}
	leader, err := client.Sys().LeaderWithContext(ctx)
	if err != nil {
		return fmt.Errorf("reading sys/leader from standby %s: %w", pod, err)
	}
	return connected(pod, health, leader)
}

// Lost is the error for a standby that reports that it is disconnected or removed.
type Lost struct{ Pod, Why string }

func (e *Lost) Error() string { return "standby " + e.Pod + " " + e.Why }

// connected evaluates the status that a standby reports.
func connected(pod string, health *api.HealthResponse, leader *api.LeaderResponse) error {
	switch {
	case health.RemovedFromCluster != nil && *health.RemovedFromCluster:
		return &Lost{pod, wasRemoved}
	case health.HAConnectionHealthy != nil && !*health.HAConnectionHealthy:
		why := "has lost its connection to the active pod (ha_connection_healthy=false)"
		if ms := health.LastRequestForwardingHeartbeatMillis; ms > 0 {
			why += fmt.Sprintf(", last heartbeat %s ago", (time.Duration(ms) * time.Millisecond).Round(time.Second))
		}
		return &Lost{pod, why + ": requests sent to this standby fail; check that it can reach port 8201 of the active pod, and that the active pod's VAULT_CLUSTER_ADDR is correct"}
	case health.HAConnectionHealthy == nil && leader.HAEnabled && leader.LeaderAddress == "":
		return &Lost{pod, "reports no active pod (sys/leader has no leader_address): requests sent to this standby fail; check that it can reach port 8201 of the active pod"}
	default:
		return nil
	}
}

const wasRemoved = "was removed from the Raft cluster (removed_from_cluster=true) and cannot rejoin with its existing data: " +
	"delete its PVC and the pod so that it joins as a new server"

// RemovedFromRaft is the cause of every finding that follows from a pod that was removed with remove-peer.
var RemovedFromRaft = conformance.Cause{
	ID: "removed-from-raft", Formerly: report.OtherCause, Legacy: true, Risk: conformance.RiskOutage,
	Problem: "A pod was removed from the Raft cluster",
	Fix:     "Delete that pod's PVC and the pod, so that it joins as a new server. Unsealing it has no effect.",
}

// Removed returns a failure for the pods that report their removal. They also report that they are sealed.
func Removed(states []target.PodState) error {
	var errs []error
	for _, s := range states {
		if s.Removed {
			errs = append(errs, RemovedFromRaft.Errorf("", "pod %s %s", s.Pod.Name, wasRemoved))
		}
	}
	return errors.Join(errs...)
}
