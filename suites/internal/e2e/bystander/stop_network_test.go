//go:build e2e

package bystander

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// undoLimit is the documented 10 seconds, with a margin for Chaos Mesh on a busy machine.
const undoLimit = 15 * time.Second

// The nftables rules with which a node drops the packets of the pod at %[1]s, or all that it receives.
const (
	dropPod = `add chain ip bystander cut { type filter hook forward priority -300; }
add rule ip bystander cut ip saddr %[1]s drop
add rule ip bystander cut ip daddr %[1]s drop`
	dropNode = `add chain ip bystander cut { type filter hook prerouting priority -300; }
add rule ip bystander cut iifname eth0 drop comment "with %[1]s"`
)

// disconnect applies rules on a pod's node.
func disconnect(t *testing.T, pod *corev1.Pod, rules string) (reconnect func() error) {
	nft := func(ctx context.Context, commands string) error {
		output, err := exec.CommandContext(ctx, "docker", "exec", pod.Spec.NodeName, "nft", commands).CombinedOutput()
		if err != nil {
			return fmt.Errorf("running nft on node %s: %w: %s", pod.Spec.NodeName, err, output)
		}
		return nil
	}
	harness.Must(t, nft(t.Context(), "add table ip bystander\n"+fmt.Sprintf(rules, pod.Status.PodIP)))
	reconnect = sync.OnceValue(func() error { return nft(context.Background(), "delete table ip bystander") })
	harness.Cleanup(t, func(context.Context) error { return reconnect() })
	return reconnect
}

func (s *site) networkFailureDuringPartition(t *testing.T) {
	s.disconnectDuringPartition(t, dropPod, "can no longer reach")
}

// Chaos Mesh cannot reach its daemon on that node either.
func (s *site) nodeFailureDuringPartition(t *testing.T) {
	s.disconnectDuringPartition(t, dropNode, "is not ready")
}

// disconnectDuringPartition disconnects a standby, so that only the run's partition prevents a quorum.
func (s *site) disconnectDuringPartition(t *testing.T, rules, reason string) {
	t.Cleanup(func() { s.unseal(t) }) // waits until the standby has rejoined
	run := s.partitionThreeTimes(t)
	var standby string
	var disconnected time.Time
	var reconnect func() error
	s.duringPartition(t, run, func(other *corev1.Pod) {
		reconnect = disconnect(t, other, rules)
		standby, disconnected = other.Name, time.Now()
	})
	took := time.Since(disconnected)
	harness.Must(t, reconnect()) // a run that did not stop would wait minutes for the standby
	if took > undoLimit {
		t.Errorf("the partition remained for %s after the network failure, want at most %s", took, undoLimit)
	}
	s.requireStop(t, run.Wait(), report.VerdictInconclusive, 1, reason)
	got := run.Report(s.artifacts)
	if !strings.Contains(strings.Join(got.Reasons, " "), "pod "+standby) {
		t.Errorf("no reason names pod %s: %q", standby, got.Reasons)
	}
	for _, promise := range got.Promises {
		if promise.Status == report.Violated {
			t.Errorf("the promise %s is %s", promise.Name, promise)
		}
	}
	rejudged := harness.Command(t, "rejudge", filepath.Join(s.artifacts, "latest")).Run()
	want := report.ExitCode(report.VerdictInconclusive)
	if rejudged.ExitCode() != want {
		t.Errorf("rejudge exited with code %d, want %d", rejudged.ExitCode(), want)
	}
}
