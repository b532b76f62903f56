//go:build e2e

package kms

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

const patience = 3 * time.Minute

func TestSnapshotFromBeforeARotation(t *testing.T) {
	g, s := NewWithT(t), start(t)
	mount := fmt.Sprint("kept-", time.Now().Unix())
	var content bytes.Buffer
	harness.Must(t, s.Target.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		harness.Must(t, root.Sys().MountWithContext(ctx, mount, &api.MountInput{Type: "kv"}))
		return root.Sys().RaftSnapshotWithContext(ctx, &content)
	}))
	info, err := snapshot.Check(bytes.NewReader(content.Bytes()))
	harness.Must(t, err)
	active, err := s.Target.Active(t.Context())
	harness.Must(t, err)
	name := snapshot.Name(time.Now(), info.Index, active.ClusterID)
	var version int
	_, err = fmt.Sscanf(info.Keys.RootKey().KeyVersion, environment.TestKey+"/cryptoKeyVersions/%d", &version)
	harness.Must(t, err)
	drill := s.startDrillPod(t, name, content.Bytes())

	enable := func(ctx context.Context) error {
		return s.admin.ApplyKey(ctx, secretmanager.Key{Name: environment.TestKey})
	}
	harness.Cleanup(t, enable)
	harness.Must(t, s.admin.ApplyKey(t.Context(), secretmanager.Key{Name: environment.TestKey, Rotate: true, Disabled: []int{version}}))
	_, err = drill()
	g.Expect(err).To(MatchError(ContainSubstring(info.Keys.RootKey().KeyVersion)))
	harness.Must(t, enable(t.Context()))
	g.Expect(drill()).To(ContainSubstring("restore drill passed"))

	s.loseVolumes(t)
	_, err = s.exec(t, "vault-0", "vault", content.Bytes(), "sh", "-c", "cat > /vault/data/bootstrap/"+name)
	harness.Must(t, err)
	restore := []string{"/usr/local/bin/bootstrap", "restore", "--from", "file:///vault/data/bootstrap/" + name}
	g.Expect(s.exec(t, "vault-0", "bootstrap", nil, restore...)).To(ContainSubstring("snapshot restored"))
	healthy, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	g.Expect(s.Target.WaitHealthy(healthy)).To(HaveEach(HaveField("ClusterID", active.ClusterID)))
	harness.Must(t, s.Target.WithRoot(t.Context(), func(ctx context.Context, root *api.Client) error {
		return root.Sys().UnmountWithContext(ctx, mount)
	}))
}

func (s scene) exec(t *testing.T, pod, container string, input []byte, args ...string) (string, error) {
	command := kube.Command{Namespace: stack.DefaultNamespace, Pod: pod, Container: container, Args: args}
	if input != nil {
		command.Stdin = bytes.NewReader(input)
	}
	return command.Output(t.Context(), s.Target.Config, s.Target.Client)
}

// startDrillPod starts the CronJob's pod with a snapshot in a local directory, because kind has no bucket.
func (s scene) startDrillPod(t *testing.T, name string, content []byte) (drill func() (string, error)) {
	t.Helper()
	job, err := s.Target.Client.BatchV1().CronJobs(stack.DefaultNamespace).Get(t.Context(), "vault-restore-drill", metav1.GetOptions{})
	harness.Must(t, err)
	template := job.Spec.JobTemplate.Spec.Template
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	pod.GenerateName, pod.Spec.TerminationGracePeriodSeconds = "drill-", new(int64(0))
	program := pod.Spec.Containers[0].Command
	pod.Spec.Containers[0].Command = []string{"sleep", "600"}
	helpers := kube.Helpers{Client: s.Target.Client, Namespace: stack.DefaultNamespace, Purpose: "test"}
	pod, err = helpers.CreatePod(t.Context(), pod)
	harness.Must(t, err)
	harness.Cleanup(t, helpers.PodCleanup(pod.Name))
	_, err = helpers.WaitPod(t.Context(), pod.Name, patience, func(pod *corev1.Pod) (bool, error) {
		return pod.Status.Phase == corev1.PodRunning, nil
	})
	harness.Must(t, err)
	_, err = s.exec(t, pod.Name, "drill", content, "sh", "-c", "mkdir /drill/snapshots && cat > /drill/snapshots/"+name)
	harness.Must(t, err)
	return func() (string, error) {
		return s.exec(t, pod.Name, "drill", nil, append(program, "--snapshot-url", "file:///drill/snapshots")...)
	}
}

// loseVolumes replaces all pods and their volumes, and waits until the first one is ready for a restore.
func (s scene) loseVolumes(t *testing.T) {
	t.Helper()
	core, servers := s.Target.Client.CoreV1(), metav1.ListOptions{LabelSelector: "component=server"}
	harness.Must(t, core.PersistentVolumeClaims(stack.DefaultNamespace).DeleteCollection(t.Context(), metav1.DeleteOptions{}, servers))
	promptly := metav1.DeleteOptions{GracePeriodSeconds: new(int64(1))}
	harness.Must(t, core.Pods(stack.DefaultNamespace).DeleteCollection(t.Context(), promptly, servers))
	for _, pod := range []string{"vault-0", "vault-1", "vault-2"} {
		status := func() (sidecar.Status, error) { return sidecar.ReadPod(t.Context(), s.Target, pod) }
		NewWithT(t).Eventually(status, patience, time.Second).
			Should(HaveField("Why", MatchRegexp("is not ordinal 0|contains the keys of an initialized Vault")))
	}
}
