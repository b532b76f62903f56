package setup

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/deploy/audit"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

func decode(t *testing.T, text string, err error) kube.Objects {
	t.Helper()
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	objects, err := kube.Decode([]byte(text))
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return objects
}

func objectsOf(t *testing.T, job Job, opts Options) kube.Objects {
	t.Helper()
	text, err := job.Manifests(opts)
	return decode(t, text, err)
}

func names(objects kube.Objects) (all []string) {
	for _, object := range objects {
		all = append(all, kube.String(object))
	}
	return all
}

func TestTheOutputKeepsEveryComment(t *testing.T) {
	sources := map[Job][]byte{Audit: audit.RBAC, Failover: parts[Failover].WithChaosMesh().RBAC("keys")}
	for _, job := range []Job{Gate, Upgrade, Rollback, Nightly} {
		sources[job] = parts[job].RBAC("keys")
	}
	g := NewWithT(t)
	for job, source := range sources {
		comments := regexp.MustCompile(`# .*`).FindAllString(string(source), -1)
		g.Expect(comments).NotTo(BeEmpty())
		for _, user := range []string{"", "bob"} {
			text, err := job.Manifests(Options{Namespace: "keys", User: user, ChaosMesh: true})
			g.Expect(err).NotTo(HaveOccurred())
			for _, comment := range comments {
				g.Expect(text).To(ContainSubstring(comment), string(job))
			}
		}
	}
}

func TestTheAuditsAccessToSecretsIsOptional(t *testing.T) {
	g := NewWithT(t)
	// The ClusterRoleBinding for this namespace has the same name as the role for Secrets.
	opts := Options{Namespace: "secrets"}
	all := names(objectsOf(t, Audit, opts))
	opts.NoSecrets = true
	optional := []string{"ClusterRole vaultproof-audit-secrets", "RoleBinding secrets/vaultproof-audit-secrets"}
	g.Expect(slices.Concat(names(objectsOf(t, Audit, opts)), optional)).To(ConsistOf(all))
}

func TestAFurtherVaultSharesOnlyTheWebhook(t *testing.T) {
	g := NewWithT(t)
	first := []batchv1.CronJob{{Spec: batchv1.CronJobSpec{Schedule: "30 1 * * *"}}}
	objects := objectsOf(t, Nightly, Options{Namespace: "123", CronJobs: first, Registry: "10", ClusterName: "a: b"})
	g.Expect(slices.DeleteFunc(names(objects), func(name string) bool { return strings.Contains(name, "Role") })).To(ConsistOf(
		"Namespace vaultproof-system", "ServiceAccount vaultproof-system/vaultproof",
		"CronJob vaultproof-system/vaultproof-nightly-123", "PersistentVolumeClaim vaultproof-system/vaultproof-artifacts-123",
		"ConfigMap vaultproof-system/vaultproof-exports-123", "ConfigMap vaultproof-system/vaultproof-settings-123"))
	exports := objects.Find("ConfigMap", "vaultproof-exports-123").Object["data"]
	g.Expect(exports).To(HaveKeyWithValue("CLUSTER_NAME", "a: b"))
	g.Expect(exports).To(HaveKeyWithValue("REGISTRY", "10"))

	var cronJob batchv1.CronJob
	object := objects.Find("CronJob", "vaultproof-nightly-123").Object
	g.Expect(runtime.DefaultUnstructuredConverter.FromUnstructured(object, &cronJob)).To(Succeed())
	g.Expect(cronJob.Spec.Schedule).To(Equal("30 3 * * *"))
	pod := cronJob.Spec.JobTemplate.Spec.Template.Spec
	volumes, runner := map[string]string{}, pod.Containers[0]
	for _, volume := range pod.Volumes {
		if volume.PersistentVolumeClaim != nil {
			volumes[volume.Name] = volume.PersistentVolumeClaim.ClaimName
		} else if volume.ConfigMap != nil {
			volumes[volume.Name] = volume.ConfigMap.Name
		}
	}
	g.Expect(volumes).To(Equal(map[string]string{"artifacts": "vaultproof-artifacts-123", "settings": "vaultproof-settings-123"}))
	g.Expect(runner.EnvFrom[0].ConfigMapRef.Name).To(Equal("vaultproof-exports-123"))
	g.Expect(runner.EnvFrom[1].SecretRef.Name).To(Equal("vaultproof-exports"))
	g.Expect(runner.Args).To(ContainElements("-namespace=123", "-trials=5"))
	avoided := pod.Affinity.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm
	g.Expect(avoided.Namespaces).To(ConsistOf("123"))
}

func TestAnInstalledJobIsUpdatedInPlace(t *testing.T) {
	g, installed := NewWithT(t), cronJobOf("vaultproof")
	installed.Spec.Schedule = "30 1 * * *"
	objects := objectsOf(t, Nightly, Options{Namespace: "keys", Installed: installed, CronJobs: []batchv1.CronJob{*installed}})
	g.Expect(names(objects)).To(ContainElement("PersistentVolumeClaim vaultproof-system/vaultproof-artifacts"))
	g.Expect(objects.Find("CronJob", "vaultproof-nightly").Object["spec"]).To(HaveKeyWithValue("schedule", "30 1 * * *"))
}
