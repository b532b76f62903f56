package retrieve

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/deploy/deploytest"
	"github.com/vaultproof/vaultproof/deploy/nightly"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// clusterWithCronJob returns a cluster with the shipped CronJob, in which pods start immediately.
func clusterWithCronJob(t *testing.T) (client *fake.Clientset, cronJob *batchv1.CronJob) {
	t.Helper()
	for _, o := range deploytest.Render(t, nightly.FS, "overlays/values") {
		if o.Kind == "CronJob" {
			cronJob = o.Object.(*batchv1.CronJob)
		}
	}
	client = fake.NewClientset(cronJob)
	client.PrependReactor("create", "pods", func(action k8stesting.Action) (bool, runtime.Object, error) {
		pod := action.(k8stesting.CreateAction).GetObject().(*corev1.Pod)
		pod.Name = pod.GenerateName + "1"
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
		return false, nil, nil
	})
	return client, cronJob
}

func TestHelperPod(t *testing.T) {
	g := NewWithT(t)
	client, cronJob := clusterWithCronJob(t)
	runner := cronJob.Spec.JobTemplate.Spec.Template.Spec
	addRun := func(node string, phase corev1.PodPhase) {
		pod := &corev1.Pod{Name: node, Namespace: target.SystemNamespace, Spec: runner}
		pod.Spec.NodeName, pod.Status.Phase = node, phase
		g.Expect(client.Tracker().Add(pod)).To(Succeed())
	}
	addRun("node-a", corev1.PodFailed)
	pod, err := Source{Client: client}.helperPod(t.Context(), cronJob)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(pod.Spec.NodeName).To(BeEmpty())
	g.Expect(pod.Spec.SecurityContext).To(Equal(runner.SecurityContext))
	g.Expect(pod.Spec.AutomountServiceAccountToken).To(HaveValue(BeFalse()))
	helper := pod.Spec.Containers[0]
	g.Expect(helper.Image).To(Equal("set-your-registry.invalid/" + probe.DefaultImage))
	g.Expect(helper.SecurityContext).To(Equal(runner.Containers[0].SecurityContext))
	g.Expect(helper.EnvFrom).To(BeEmpty())
	g.Expect(helper.VolumeMounts).To(ConsistOf(HaveField("ReadOnly", true)))

	addRun("node-b", corev1.PodRunning)
	g.Expect(Source{Client: client}.helperPod(t.Context(), cronJob)).To(HaveField("Spec.NodeName", "node-b"))
}

func TestCopyDeletesItsPod(t *testing.T) {
	send := func(name string) func(context.CancelFunc, io.Writer) error {
		stream := archiveOf(t, tar.Header{Name: name})
		return func(_ context.CancelFunc, stdout io.Writer) error {
			_, err := stream.WriteTo(stdout)
			return err
		}
	}
	for name, c := range map[string]struct {
		exec func(interrupt context.CancelFunc, stdout io.Writer) error
		want string
	}{
		"success":        {send(first + "/report.json"), ""},
		"unsafe archive": {send("../report.json"), "not a regular file"},
		"failed command": {func(context.CancelFunc, io.Writer) error { return errors.New("exit code 2") }, "exit code 2"},
		"interrupt":      {func(interrupt context.CancelFunc, _ io.Writer) error { interrupt(); return context.Canceled }, "canceled"},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			client, _ := clusterWithCronJob(t)
			var args []string
			runs, err := Source{Client: client, Exec: func(_ context.Context, command kube.Command, stdout io.Writer) error {
				args = command.Args
				return c.exec(interrupt, stdout)
			}}.Copy(ctx, t.TempDir(), false)
			if c.want == "" {
				g.Expect(runs, err).To(Equal([]string{first}))
			} else {
				g.Expect(err).To(MatchError(ContainSubstring(c.want)))
			}
			g.Expect(args).To(ContainElements("archive", "report.json", "report.html"))
			g.Expect(client.CoreV1().Pods("").List(t.Context(), metav1.ListOptions{})).To(HaveField("Items", BeEmpty()))
		})
	}
}

func TestCopyRequiresTheCronJob(t *testing.T) {
	_, err := Source{Client: fake.NewClientset()}.Copy(t.Context(), t.TempDir(), false)
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("no nightly job")))
}

// addCronJob adds a copy of the shipped CronJob for another job or Vault. Its PVC has the CronJob's name.
func addCronJob(t *testing.T, client *fake.Clientset, shipped *batchv1.CronJob, prefix, namespace string) {
	added := shipped.DeepCopy()
	added.Name = NameFor(prefix, namespace)
	pod := &added.Spec.JobTemplate.Spec.Template.Spec
	pod.Volumes[0].PersistentVolumeClaim.ClaimName = added.Name
	pod.Containers[0].Args = append(pod.Containers[0].Args, "--namespace="+namespace)
	NewWithT(t).Expect(client.Tracker().Add(added)).To(Succeed())
}

// copyFrom copies volumes that have the given run, by the name of their PVC.
func copyFrom(t *testing.T, source Source, runs map[string]string) ([]string, error) {
	source.Exec = func(ctx context.Context, command kube.Command, stdout io.Writer) error {
		pod, err := source.Client.CoreV1().Pods(command.Namespace).Get(ctx, command.Pod, metav1.GetOptions{})
		if err != nil {
			return err
		}
		_, err = archiveOf(t, tar.Header{Name: runs[pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName] + "/report.json"}).WriteTo(stdout)
		return err
	}
	return source.Copy(t.Context(), t.TempDir(), false)
}

func TestEachVaultHasItsOwnCronJob(t *testing.T) {
	g := NewWithT(t)
	client, shipped := clusterWithCronJob(t)
	addCronJob(t, client, shipped, CronJob, "keys")
	runs := map[string]string{"vaultproof-artifacts": first, "vaultproof-nightly-keys": second}

	for namespace, run := range map[string]string{"": first, "vault": first, "keys": second} {
		g.Expect(copyFrom(t, Source{Client: client, Namespace: namespace}, runs)).To(ConsistOf(run), namespace)
	}
	_, err := copyFrom(t, Source{Client: client, Namespace: "other"}, runs)
	g.Expect(err).To(MatchError(ContainSubstring("no nightly job")))

	g.Expect(client.BatchV1().CronJobs(shipped.Namespace).Delete(t.Context(), shipped.Name, metav1.DeleteOptions{})).To(Succeed())
	g.Expect(copyFrom(t, Source{Client: client}, runs)).To(ConsistOf(second), "the only Vault needs no namespace")

	addCronJob(t, client, shipped, AuditCronJob, "other")
	_, err = copyFrom(t, Source{Client: client}, runs)
	g.Expect(err).To(MatchError(MatchRegexp("several Vaults.* -n")))
}

func TestAllJobsOfAVaultAreCopied(t *testing.T) {
	client, shipped := clusterWithCronJob(t)
	addCronJob(t, client, shipped, AuditCronJob, "vault")
	addCronJob(t, client, shipped, DrillCronJob, "vault")
	drill := vaultcopy.DrillID + "-20261229t033000"
	runs := map[string]string{"vaultproof-artifacts": first, "vaultproof-drill-vault": drill, "vaultproof-audit-vault": second}
	NewWithT(t).Expect(copyFrom(t, Source{Client: client}, runs)).To(Equal([]string{first, drill, second}))
}

func TestLongNamespacesGetDistinctValidNames(t *testing.T) {
	g := NewWithT(t)
	a, b := NameFor(CronJob, strings.Repeat("a", 62)+"a"), NameFor(CronJob, strings.Repeat("a", 62)+"b")
	g.Expect(len(a)).To(BeNumerically("<=", 52))
	g.Expect(a).NotTo(Equal(b))
}
