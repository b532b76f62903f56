//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/nightly"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/kustomize"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/retrieve"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

// overlay adds a short profile and the webhook's Secret to the documented overlay. The CronJob is suspended, because the
// test starts its jobs. The budget is long, because a busy machine must not change the verdict.
const overlay = `
resources: [../overlays/values]
generatorOptions: {disableNameSuffixHash: true}
secretGenerator:
  - {name: vaultproof-exports, namespace: vaultproof-system, literals: ["WEBHOOK=%s/webhook"]}
configMapGenerator:
  - name: vaultproof-short
    namespace: vaultproof-system
    literals: ["profiles.yaml=short: [ACT-01, ACT-02, RES-01]", "budgets.yaml=RES-01: 20s"]
patches:
  - target: {kind: CronJob}
    patch: |-
      - {op: add, path: /spec/suspend, value: true}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/volumes/-, value: {name: short, configMap: {name: vaultproof-short}}}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/volumeMounts/-, value: {name: short, mountPath: /short}}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: -profiles=/short/profiles.yaml}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: -budgets=/short/budgets.yaml}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: -profile=short}
      - {op: add, path: /spec/jobTemplate/spec/template/spec/containers/0/args/-, value: -trials=1}
`

// runTimeout is several times the duration of a run.
const runTimeout = 7 * time.Minute

// loadSuitesImage adds the runner's image to the nodes, which already have the prober's.
func loadSuitesImage(t *testing.T) {
	g := NewWithT(t)
	archive := filepath.Join(t.TempDir(), "suites.tar")
	g.Expect(images.WriteSuites(t.Context(), archive)).To(Succeed())
	content, err := os.ReadFile(archive)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(kindenv.Nodes(t).LoadOnceBeside(t.Context(), "suites", archive, fmt.Sprintf("%x", sha256.Sum256(content)))).To(Succeed())
}

// render returns the objects of a kustomization, in which %s stands for the receiver of the exports.
func render(t *testing.T, kustomization, receiver string) kube.Objects {
	g := NewWithT(t)
	dir := t.TempDir()
	g.Expect(os.CopyFS(dir, nightly.FS)).To(Succeed())
	// The nodes have the images under docker.io, so they pull nothing.
	values := "REGISTRY=docker.io\nSCHEDULE=30 1 * * *\nTIME_ZONE=Etc/UTC\nCLUSTER_NAME=" + displayName + "\nPUSHGATEWAY=" + receiver + "\n"
	g.Expect(os.WriteFile(filepath.Join(dir, "components", "values", "values.env"), []byte(values), 0o600)).To(Succeed())
	objects, err := kustomize.Build(os.DirFS(dir), "test", fmt.Appendf(nil, kustomization, receiver))
	g.Expect(err).NotTo(HaveOccurred())
	objects.Manage()
	// The stack has created these, and still needs them after the test.
	return slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return o.GetKind() == "Namespace" || o.GetKind() == "ServiceAccount"
	})
}

type cronJob struct {
	*batchv1.CronJob
	helpers kube.Helpers
}

// installCronJob installs the nightly run until the test ends.
func installCronJob(t *testing.T, config *rest.Config, client kubernetes.Interface, objects kube.Objects) cronJob {
	g := NewWithT(t)
	applier, err := kube.New(config)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(applier.Delete(t.Context(), objects)).To(Succeed()) // the volume of a killed test has its runs
	t.Cleanup(func() { g.Expect(applier.Delete(context.WithoutCancel(t.Context()), objects)).To(Succeed()) })
	g.Expect(applier.Apply(t.Context(), objects)).To(Succeed())
	return findCronJob(t, client, retrieve.CronJob)
}

func findCronJob(t *testing.T, client kubernetes.Interface, name string) cronJob {
	live, err := client.BatchV1().CronJobs(target.SystemNamespace).Get(t.Context(), name, metav1.GetOptions{})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return cronJob{live, kube.Helpers{Client: client, Namespace: target.SystemNamespace, Purpose: "nightly"}}
}

// run starts a job as `kubectl create job --from` does, and returns its exit code and log.
func (c cronJob) run(t *testing.T, name string) (code int, log string) {
	g := NewWithT(t)
	started := time.Now()
	job, err := c.helpers.CreateJob(t.Context(), &batchv1.Job{Spec: c.Spec.JobTemplate.Spec,
		GenerateName:    name + "-night-",
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "CronJob", Name: c.Name, UID: c.UID}}})
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { // an unfinished run must revert its fault while it still has its roles
		ctx := context.WithoutCancel(t.Context())
		g.Expect(c.helpers.DeleteCreatedJob(ctx, job, metav1.DeletePropagationBackground)).To(Succeed())
		g.Eventually(func() ([]string, error) { return podNames(ctx, c.helpers.Client, "job-name="+job.Name) }, "3m", "250ms").Should(BeEmpty())
	})

	var pod corev1.Pod
	var pulls kube.Pulls
	waitErr := c.helpers.WaitJob(t.Context(), job.Name, runTimeout, func(_ context.Context, pods []corev1.Pod) (bool, error) {
		if len(pods) == 0 {
			return false, nil
		}
		pod = pods[0]
		problem, final := pulls.Trouble(&pod)
		if final || pod.Status.Phase == corev1.PodPending && time.Since(started) > 2*time.Minute {
			return false, errors.New(cmp.Or(problem, kube.DescribePod(&pod)))
		}
		return kube.PodEnded(&pod), nil
	})
	log, err = kube.ReadLog(t.Context(), c.helpers.Client, target.SystemNamespace, pod.Name, &corev1.PodLogOptions{}, 4<<20)
	if waitErr != nil || err != nil {
		t.Fatalf("the %s night did not end: %v; its log:\n%s", name, errors.Join(waitErr, err), log)
	}
	g.Expect(pod.Status.ContainerStatuses).To(ConsistOf(HaveField("State.Terminated", Not(BeNil()))), log)
	t.Logf("the %s night took %s", name, time.Since(started).Round(time.Second))
	return int(pod.Status.ContainerStatuses[0].State.Terminated.ExitCode), log
}
