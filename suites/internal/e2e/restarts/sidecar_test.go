//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/restarts/load"
)

const (
	maxOutage = 15 * time.Second
	// crashDuration covers the kubelet's immediate restart, its backoff of 10 s, and most of its backoff of 20 s.
	crashDuration = 35 * time.Second
)

// crashSidecar kills the active pod's sidecar each time that the kubelet starts it. That pod is then not ready, so the
// active Service has no endpoint until another pod takes over.
func (k *kindStack) crashSidecar(t *testing.T) {
	active := k.waitHealthy(t).Pod
	harness.Cleanup(t, func(ctx context.Context) error { // runs last, so that the cluster is usable afterward
		_, err := k.vault.WaitHealthy(ctx)
		return err
	})
	// Restarting a kubelet can cause an election on a busy machine.
	for configured := map[string]bool{}; !configured[active.Spec.NodeName]; active = k.waitHealthy(t).Pod {
		configured[active.Spec.NodeName] = true
		k.useDefaultBackoff(t, active.Spec.NodeName)
	}
	l := k.startLoad(t)
	sidecar := *k.faults
	sidecar.Container = k.vault.SidecarContainer
	start := time.Now()
	injected, undo := k.inject(t, &fault.CrashLoop{Env: &sidecar, Pod: active.Name, Duration: stepTimeout})
	empty, successor := k.watchEndpoints(t, start)
	witness, err := fault.AwaitWitness(k.ctx, injected)
	if err != nil {
		t.Error(err)
	}
	t.Logf("sidecar of %s: %s", active.Name, witness.Evidence)
	t.Logf("crash loop: %s", l.fetch(t, load.Command{}))
	result := l.stop(t)
	if successor == "" || successor == active.Name {
		t.Errorf("no other pod took over from %s within %s", active.Name, crashDuration)
	}
	// Clients that keep a connection to the former leader do not notice an empty Service, so both are measured.
	outage := max(empty, result.longestOutage())
	result.verify(t, fmt.Sprintf("sidecar crash loop, outage %s (Service empty for %s, clients not served for %s)",
		round(outage), round(empty), round(result.longestOutage())))
	if outage > maxOutage {
		t.Errorf("the outage lasted %s, want at most %s", round(outage), maxOutage)
	}
	if t.Failed() {
		k.logPods(t, start)
	}
	harness.Must(t, undo(k.ctx))
}

// watchEndpoints polls the active Service for crashDuration. It returns the longest time without a ready endpoint, and
// the pod that was the only endpoint at the end, if there was one.
func (k *kindStack) watchEndpoints(t *testing.T, start time.Time) (empty time.Duration, last string) {
	t.Helper()
	served := start
	var previous []string
	for ; time.Since(start) < crashDuration; time.Sleep(pollInterval) {
		endpoints, err := k.vault.ActiveEndpoints(k.ctx)
		harness.Must(t, err)
		pods := podNames(endpoints)
		if len(pods) == 0 || len(previous) == 0 {
			empty = max(empty, time.Since(served))
		}
		if len(pods) > 0 {
			served = time.Now()
		}
		if !slices.Equal(pods, previous) {
			t.Logf("after %s, the endpoints of the active Service are %v", round(time.Since(start)), pods)
		}
		previous = pods
	}
	if len(previous) != 1 {
		return empty, ""
	}
	return empty, previous[0]
}

func podNames(endpoints []target.Endpoint) (names []string) {
	for _, e := range endpoints {
		names = append(names, e.Pod.Name)
	}
	return names
}
