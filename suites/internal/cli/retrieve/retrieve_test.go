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
	pod, err := Source{Client: client}.helperPod(t.Context())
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
	g.Expect(Source{Client: client}.helperPod(t.Context())).To(HaveField("Spec.NodeName", "node-b"))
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
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring(`"vaultproof-nightly" not found`)))
}

func TestEachVaultHasItsOwnCronJob(t *testing.T) {
	g := NewWithT(t)
	client, first := clusterWithCronJob(t)
	second := first.DeepCopy()
	second.Name = CronJob + "-keys"
	second.Spec.JobTemplate.Spec.Template.Spec.Volumes[0].PersistentVolumeClaim.ClaimName = "of-keys"
	g.Expect(client.Tracker().Add(second)).To(Succeed())

	for namespace, claim := range map[string]string{"": "vaultproof-artifacts", "vault": "vaultproof-artifacts", "keys": "of-keys"} {
		pod, err := Source{Client: client, Namespace: namespace}.helperPod(t.Context())
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(pod.Spec.Volumes).To(ConsistOf(HaveField("PersistentVolumeClaim.ClaimName", claim)), namespace)
	}
	_, err := Source{Client: client, Namespace: "other"}.helperPod(t.Context())
	g.Expect(err).To(MatchError(ContainSubstring(`"vaultproof-nightly-other" not found`)))

	g.Expect(client.BatchV1().CronJobs(first.Namespace).Delete(t.Context(), first.Name, metav1.DeleteOptions{})).To(Succeed())
	g.Expect(Find(t.Context(), client, "")).To(HaveField("Name", second.Name), "the only job needs no namespace")

	third := second.DeepCopy()
	third.Name = NameFor("other")
	g.Expect(client.Tracker().Add(third)).To(Succeed())
	_, err = Source{Client: client}.helperPod(t.Context())
	g.Expect(err).To(MatchError(MatchRegexp("several Vaults.* -n")))
}

func TestLongNamespacesGetDistinctValidNames(t *testing.T) {
	g := NewWithT(t)
	a, b := NameFor(strings.Repeat("a", 62)+"a"), NameFor(strings.Repeat("a", 62)+"b")
	g.Expect(len(a)).To(BeNumerically("<=", 52))
	g.Expect(a).NotTo(Equal(b))
}
