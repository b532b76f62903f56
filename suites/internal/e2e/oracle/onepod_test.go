//go:build e2e

package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
	"github.com/vaultproof/vaultproof/suites/upgradetest"
)

// row is a Vault with one pod, Raft storage, a Shamir seal and the chart's defaults.
type row struct {
	name string
	route
	tls bool
	// deployed edits the manifests before Vault starts. later edits Vault or the manifests while it runs.
	deployed, later []edit
	// policy is that of the application; empty for the default.
	policy string

	// finding is the ID of a check that must fail. failure is a case-insensitive regular expression for the error of
	// Vault or the kubelet in the real upgrade. Both are empty for a sound Vault.
	finding, failure string
	// rehearse means that a rehearsal must give the same answer.
	rehearse bool
	// library uses package upgradetest instead of the program.
	library bool
}

func (r row) test(t *testing.T, l *lab) {
	v := l.deploy(t, shape.Shape{Replicas: 1, Storage: shape.Raft, Unsealer: shape.Manual, TLS: r.tls}, r.route, r.deployed...)
	v.addApplication(r.policy)
	v.edit(r.later)
	harness.Must(t, v.Apply(t.Context()))

	r.verifyGate(v)
	if err := v.serve(); err != nil {
		t.Fatalf("the application fails before the upgrade: %v", err)
	}
	g, failure := NewWithT(t), v.upgrade(r.route)
	if r.failure == "" {
		g.Expect(failure).NotTo(HaveOccurred(), "the real upgrade failed, so GO is false")
		return
	}
	g.Expect(failure).To(HaveOccurred(), "the real upgrade succeeded, so NO is false")
	unwrapped := strings.Join(strings.Fields(failure.Error()), " ") // Vault wraps its lines
	g.Expect(unwrapped).To(MatchRegexp("(?i)" + r.failure))
}

// verifyGate requires GO for a sound Vault, and NO with the row's finding for a defective one.
func (r row) verifyGate(v *vault) {
	if r.library {
		options := upgradetest.Options{To: r.image(), Kubeconfig: harness.Kubeconfig(), TargetFile: v.file("target.yaml")}
		upgradetest.Run(v.t, options) // fails the test unless both steps answer GO
		return
	}
	want := answerGo
	if r.finding != "" {
		want = answerNo
	}
	if r.rehearse && want == answerGo {
		v.command("gate", r.image()).expect(want)
		return
	}
	failed := v.command("gate", r.image(), "--check-only").expect(want).failedChecks()
	if r.finding != "" && !slices.Contains(failed, r.finding) {
		v.t.Errorf("the failed checks are %q, want %s", failed, r.finding)
	}
	if r.rehearse {
		r.requireFailedRehearsal(v)
	}
}

// requireFailedRehearsal runs the copies directly, because the gate omits them if the new version would not start.
func (r row) requireFailedRehearsal(v *vault) {
	found, err := target.Find(v.t.Context(), kube.Fast(v.lab.config), target.Options{File: v.file("target.yaml")})
	harness.Must(v.t, err)
	result, err := vaultcopy.Run(v.t.Context(), found, vaultcopy.Options{To: r.image(), Timeout: 30 * time.Minute})
	harness.Must(v.t, err)
	copies := result.Report()
	NewWithT(v.t).Expect(copies.Answer()).To(Equal(report.No), "%q", copies.Reasons)
}

// upgrade replaces the pod and unseals the new one, without vaultproof. It returns why the application then fails.
func (v *vault) upgrade(r route) error {
	ctx, pods := v.t.Context(), v.lab.client.CoreV1().Pods(v.Namespace())
	// The kubelet restarts a failed container within a second, so only its status keeps the error.
	container(func(c *corev1.Container) { c.TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError })(v)
	v.merge(r.image())
	// Until the controller has seen the change, it would recreate the pod from the old template.
	harness.Must(v.t, harness.Poll(ctx, pollInterval, time.Minute, func(context.Context) error {
		set, err := v.lab.client.AppsV1().StatefulSets(v.Namespace()).Get(ctx, "vault", metav1.GetOptions{})
		if err == nil && set.Status.ObservedGeneration < set.Generation {
			return errors.New("the StatefulSet controller has not seen the new template")
		}
		return err
	}))
	harness.Must(v.t, pods.Delete(ctx, firstPod, *metav1.NewDeleteOptions(2)))

	var failure error
	harness.Must(v.t, harness.Poll(ctx, pollInterval, 3*time.Minute, func(context.Context) error {
		pod, err := pods.Get(ctx, firstPod, metav1.GetOptions{})
		if err != nil || pod.Spec.Containers[0].Image != r.image() {
			return errors.Join(errors.New("the pod has not been replaced"), err)
		}
		if failure = startFailure(pod); failure != nil {
			return nil
		}
		if pod.Status.Phase != corev1.PodRunning {
			return fmt.Errorf("the pod has not started: %v", pod.Status.ContainerStatuses)
		}
		client := v.admin()
		client.SetClientTimeout(5 * time.Second) // a port-forward to a pod that is starting can hang
		status, err := client.Sys().SealStatusWithContext(ctx)
		if err == nil && !status.Initialized {
			failure = errors.New("the pod is not initialized")
		}
		return err
	}))
	if failure != nil {
		return failure
	}
	if err := v.activate(); err != nil {
		return err
	}
	v.requireVersion(r.to)
	return v.serve()
}

// activate unseals the pod and waits until it is active. Vault repeats a failed setup without a pause, which would
// starve the other rows, so that ends the wait.
func (v *vault) activate() error {
	var failure error
	err := harness.Poll(v.t.Context(), pollInterval, 2*time.Minute, func(context.Context) error {
		if err := v.Unseal(v.t.Context(), firstPod); err != nil {
			return err
		}
		if log := v.log(); strings.Contains(log, "post-unseal setup failed") {
			failure = fmt.Errorf("the pod does not become active:\n%s", log)
			return nil
		}
		return v.active()
	})
	if err != nil {
		return fmt.Errorf("the pod does not become active: %w\n%s", err, v.log())
	}
	return failure
}

// startFailure returns why Vault's container exited or cannot be created, if it did.
func startFailure(pod *corev1.Pod) error {
	for _, status := range pod.Status.ContainerStatuses {
		if waiting := status.State.Waiting; waiting != nil && waiting.Reason == "CreateContainerConfigError" {
			return errors.New(waiting.Message)
		}
		// The message is missing if the kubelet could not read the log. The next exit then supplies it.
		for _, ended := range []*corev1.ContainerStateTerminated{status.State.Terminated, status.LastTerminationState.Terminated} {
			if ended != nil && ended.Message != "" {
				return fmt.Errorf("exit code %d: %s", ended.ExitCode, ended.Message)
			}
		}
	}
	return nil
}

// log returns the end of Vault's log; empty if it is not available.
func (v *vault) log() string {
	text, err := v.lab.client.CoreV1().Pods(v.Namespace()).GetLogs(firstPod, &corev1.PodLogOptions{TailLines: new(int64(300))}).DoRaw(v.t.Context())
	if err != nil {
		return ""
	}
	return string(text)
}
