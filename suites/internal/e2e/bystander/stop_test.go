//go:build e2e

package bystander

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
)

const haltName = "vaultproof-halt"

// duringPartition starts a run, calls event with a pod outside its partition, and waits for the end of the partition.
func (s *site) duringPartition(t *testing.T, run *harness.Process, event func(other *corev1.Pod)) {
	t.Helper()
	env, err := fault.NewEnv(s.config, vaultNamespace, "", "", nil)
	harness.Must(t, err)
	var partitions v1alpha1.NetworkChaosList
	run.Start()
	await(t, "waiting for the partition", func(ctx context.Context) error {
		err := env.Chaos.List(ctx, &partitions, ctrl.InNamespace(vaultNamespace))
		injected := v1alpha1.ChaosCondition{Type: v1alpha1.ConditionAllInjected, Status: corev1.ConditionTrue}
		if len(partitions.Items) == 0 || !slices.Contains(partitions.Items[0].Status.Conditions, injected) {
			return errors.Join(errors.New("it is not in effect"), err)
		}
		return err
	})
	pods, err := s.target.Pods(t.Context())
	harness.Must(t, err)
	inside := partitions.Items[0].Spec.Selector.Pods[vaultNamespace]
	others := slices.DeleteFunc(pods, func(p corev1.Pod) bool { return slices.Contains(inside, p.Name) })
	began := time.Now()
	event(&others[0])
	await(t, "waiting for the undo", func(ctx context.Context) error {
		err := env.Chaos.List(ctx, &partitions, ctrl.InNamespace(vaultNamespace))
		if len(partitions.Items) > 0 {
			return fmt.Errorf("%s still exists", partitions.Items[0].Name)
		}
		return err
	})
	t.Logf("the partition was undone after %s", time.Since(began).Round(100*time.Millisecond))
}

// partitionThreeTimes prepares a run that would continue after its first fault.
func (s *site) partitionThreeTimes(t *testing.T) *harness.Process {
	return s.certify(t, "--profile", "failover", "--run-checks", "RES-05", "--trials", "3")
}

func (s *site) requireStop(t *testing.T, run *harness.Process, verdict report.Verdict, faults int, reason string) {
	t.Helper()
	got := run.Report(s.artifacts)
	if got.Verdict != verdict {
		t.Errorf("the verdict is %s, want %s: %q", got.Verdict, verdict, got.Reasons)
	}
	if len(got.Faults) != faults {
		t.Errorf("the run injected %d faults, want %d", len(got.Faults), faults)
	}
	requireOutput(t, run, "the run stopped", reason)
}

func (s *site) evictionDuringPartition(t *testing.T) {
	run := s.partitionThreeTimes(t)
	s.duringPartition(t, run, func(other *corev1.Pod) {
		refusal, err := kube.Evict(t.Context(), s.client, other)
		harness.Must(t, err)
		if refusal != "" { // the partitioned pod is no longer ready
			harness.Must(t, kube.RestartPod(t.Context(), s.client, other))
		}
	})
	s.requireStop(t, run.Wait(), report.VerdictInconclusive, 1, "another actor deleted or evicted pod")
	harness.Must(t, s.vault.WaitSealed(t.Context()))
	s.unseal(t)
}

// halt sends the request of the command that a run prints, and lifts the halt at the end of the scenario.
func (s *site) halt(t *testing.T) {
	configMaps := s.client.CoreV1().ConfigMaps(vaultNamespace)
	_, err := configMaps.Create(t.Context(), &corev1.ConfigMap{Name: haltName}, metav1.CreateOptions{})
	harness.Must(t, err)
	harness.Cleanup(t, func(ctx context.Context) error { return configMaps.Delete(ctx, haltName, metav1.DeleteOptions{}) })
}

func (s *site) haltDuringPartition(t *testing.T) {
	const lift = "delete configmap " + haltName
	run := s.partitionThreeTimes(t)
	s.duringPartition(t, run, func(*corev1.Pod) { s.halt(t) })
	s.requireStop(t, run.Wait(), report.VerdictInconclusive, 1, lift)
	requireOutput(t, run, "-n "+vaultNamespace+" create configmap "+haltName)

	s.requireStop(t, s.partitionThreeTimes(t).Run(), report.VerdictInconclusive, 0, lift)
	requireOutput(t, command(t, "upgrade", "run", "--target", s.targetFile, "--to", s.nextImage).Run(), lift)
	s.recover(t)
}

func (s *site) haltDuringLibraryTest(t *testing.T) {
	test := s.library(t, "long-partition")
	s.duringPartition(t, test, func(*corev1.Pod) { s.halt(t) })
	requireRefusal(t, test.Wait(), "an operator halted it")
	requireOutput(t, test, "create configmap "+haltName)
}

// rescueByOperator has an operator unseal the restarted standby, because the declared unsealer does not.
func (s *site) rescueByOperator(t *testing.T) {
	run := s.certify(t, failoverWith("REH-01,REH-06,RES-01")...).Start()
	harness.Must(t, s.vault.WaitSealed(t.Context()))
	time.Sleep(45 * time.Second) // more than twice the bound
	s.unseal(t)
	s.requireStop(t, run.Wait(), report.NotCertified, 0, "stayed sealed")
}
