package resilience

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/degraded"
)

// Parameters of the random walk's faults that degrade Vault without stopping it.
const (
	// bandwidthLimit is a pod's egress limit in bytes per second. It is less than a standby needs for status requests
	// and raft.
	bandwidthLimit = 16 << 10
	// networkDelay is added to each outgoing packet. It is similar to intercontinental latency, and below raft's
	// timeouts.
	networkDelay = 100 * time.Millisecond
	// clockAhead is the clock skew: large enough to detect, but small compared with the TTLs of tokens and leases.
	clockAhead = 15 * time.Second
)

// partitionOneWay partitions the pod's zone from the other Vault pods in one direction, chosen by the seed.
func partitionOneWay(_ context.Context, m stepState) (fault.Fault, error) {
	p, err := trial.Partition(m.r, m.states, m.victim, m.lifetime)
	if err != nil {
		return nil, err
	}
	directions := []v1alpha1.Direction{v1alpha1.To, v1alpha1.From}
	p.Direction = directions[m.r.Rand.IntN(len(directions))]
	return p, nil
}

// slowDisk throttles the disk that holds Vault's data.
func slowDisk(_ context.Context, m stepState) (fault.Fault, error) {
	return degraded.SlowDisk.Of(m.r.Faults, m.r.Target, m.victim.Pod, m.lifetime)
}

// limitBandwidth limits the pod's egress bandwidth.
func limitBandwidth(_ context.Context, m stepState) (fault.Fault, error) {
	return &fault.SlowNetwork{Env: m.r.Faults, Pod: m.victim.Pod.Name, Rate: bandwidthLimit, Duration: m.lifetime}, nil
}

// skewClock sets the clock of the pod's Vault forward.
func skewClock(_ context.Context, m stepState) (fault.Fault, error) {
	name := m.victim.Pod.Name
	return &fault.ClockSkew{Env: m.r.Faults, Pod: name, By: clockAhead, Duration: m.lifetime, Clock: clockOf(m.r.Target, name)}, nil
}

// clockOf returns a function that reads the current time from a pod's Vault.
func clockOf(t *target.Target, pod string) func(context.Context) (time.Time, error) {
	return func(ctx context.Context) (time.Time, error) {
		client, closeClient, err := t.Pod(ctx, pod)
		if err != nil {
			return time.Time{}, err
		}
		defer closeClient()
		health, err := client.Sys().HealthWithContext(ctx)
		if err != nil {
			return time.Time{}, fmt.Errorf("sys/health: %w", err)
		}
		if health.ServerTimeUTC == 0 {
			return time.Time{}, errors.New("sys/health has no server_time_utc")
		}
		return time.Unix(health.ServerTimeUTC, 0), nil
	}
}
