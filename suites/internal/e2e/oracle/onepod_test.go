//go:build e2e

package oracle

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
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

	// finding must match a failed check, and failure must match what happens in the real upgrade. Both are
	// case-insensitive regular expressions, and empty for a sound Vault.
	finding, failure string
	// rehearse means that the rehearsal must find the defect too. Otherwise it runs only after a GO.
	rehearse bool
	// library asks package upgradetest instead of the program.
	library bool
}

func (r row) test(t *testing.T, l *lab, got *line) {
	v := l.deploy(t, shape.Shape{Replicas: 1, Storage: shape.Raft, Unsealer: shape.Manual, TLS: r.tls}, r.route, r.deployed...)
	v.addApplication(r.policy)
	v.edit(r.later)
	harness.Must(t, v.Apply(t.Context()))

	findings := r.ask(v, got)
	if err := v.serve(); err != nil {
		t.Fatalf("the application fails before the upgrade: %v", err)
	}
	failure := v.upgrade(r.route)

	want := answerGo
	if got.reality = "serves clients"; failure != nil {
		want, got.reality = answerNo, "fails in an unexpected way"
		t.Logf("the real upgrade failed: %v", failure)
		if match := matching(r.failure, failure.Error()); match != "" {
			got.reality = "fails: " + match
		} else {
			t.Errorf("the row expects the failure %q", r.failure)
		}
	} else if r.failure != "" {
		t.Errorf("the real upgrade succeeded, so the row's defect is not one")
	}
	if got.check != want {
		t.Errorf("false %s from check: the real upgrade %s", got.check, got.reality)
	}
	if got.rehearse != "-" && got.rehearse != want {
		t.Errorf("false %s from rehearse: the real upgrade %s", got.rehearse, got.reality)
	}
	if got.check == answerNo && matching(r.finding, findings) == "" {
		t.Errorf("no finding of check matches %q:\n%s", r.finding, findings)
	}
}

// ask records the answers of the gate, and returns the findings of the check.
func (r row) ask(v *vault, got *line) string {
	if r.library {
		answer := upgradetest.Run(v.t, upgradetest.Options{To: r.image(), Kubeconfig: harness.Kubeconfig(), TargetFile: v.file("target.yaml")})
		got.check = strings.ToUpper(string(answer)) // of both steps
		got.rehearse = got.check
		return ""
	}
	check := v.command("check", r.image())
	if got.check = check.run(); got.check == answerGo || r.rehearse {
		got.rehearse = v.command("rehearse", r.image()).run()
	}
	return check.findings()
}

// matching returns the first match of a pattern, also where Vault wraps a line. An empty pattern matches nothing.
func matching(pattern, text string) string {
	return regexp.MustCompile("(?i)" + pattern).FindString(strings.Join(strings.Fields(text), " "))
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
