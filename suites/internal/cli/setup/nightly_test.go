package setup

import (
	"maps"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

var scheduled = []Job{NightlyAudit, NightlyDrill, Nightly}

func cronJobIn(t *testing.T, objects kube.Objects) *batchv1.CronJob {
	t.Helper()
	cronJob := &batchv1.CronJob{}
	for _, object := range objects {
		if object.GetKind() == "CronJob" {
			NewWithT(t).Expect(runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, cronJob)).To(Succeed())
		}
	}
	return cronJob
}

func podOf(t *testing.T, job Job, opts Options) corev1.PodSpec {
	t.Helper()
	return cronJobIn(t, objectsOf(t, job, opts)).Spec.JobTemplate.Spec.Template.Spec
}

// boundRoles returns the roles that the objects bind, with the namespace of each binding.
func boundRoles(objects kube.Objects) (roles []any) {
	for _, object := range objects {
		if role := object.Object["roleRef"]; role != nil {
			roles = append(roles, []any{object.GetNamespace(), role})
		}
	}
	return roles
}

func TestTheJobsOfAVaultAreInstalledAndRevokedSeparately(t *testing.T) {
	g, client, installed := NewWithT(t), fake.NewClientset(), map[string]map[string]any{}
	inspect := func(job Job) Options {
		opts := Options{Namespace: "keys"}
		g.Expect(job.Inspect(t.Context(), client, &opts)).To(Succeed())
		return opts
	}
	schedules := map[string]string{}
	for _, job := range scheduled {
		objects := objectsOf(t, job, inspect(job))
		for _, object := range objects {
			if name := kube.String(object); installed[name] != nil {
				g.Expect(object.GetKind()).To(BeElementOf("Namespace", "Role", "ClusterRole"), name)
				g.Expect(object.Object).To(Equal(installed[name]), name)
			}
			installed[kube.String(object)] = object.Object
		}
		cronJob := cronJobIn(t, objects)
		schedules[cronJob.Name] = cronJob.Spec.Schedule
		g.Expect(client.Tracker().Add(cronJob)).To(Succeed())
		g.Expect(objectsOf(t, job, inspect(job))).To(Equal(objects), "repeating setup changes nothing")
	}
	g.Expect(schedules).To(Equal(map[string]string{
		"vaultproof-audit-keys": "30 23 * * *", "vaultproof-drill-keys": "30 22 * * *", "vaultproof-nightly-keys": "30 1 * * *",
	}))
	g.Expect(slices.Collect(maps.Keys(installed))).To(ContainElements(
		"PersistentVolumeClaim vaultproof-system/vaultproof-drill-keys-artifacts",
		"ConfigMap vaultproof-system/vaultproof-audit-keys-settings"))

	opts := Options{Namespace: "keys"}
	all := clusterWith(t, grant{NightlyAudit, opts}, grant{NightlyDrill, opts}, grant{Nightly, opts})
	for _, job := range scheduled {
		text, err := job.Revocation(t.Context(), all, inspect(job))
		want := grant{job, opts}.bindingNames(t).Insert("CronJob vaultproof-system/" + cronJobPrefixes[job] + "-keys")
		g.Expect(names(decode(t, text, err))).To(ConsistOf(want.UnsortedList()))
	}
}

func TestAScheduledJobHasOnlyTheRolesOfThatJob(t *testing.T) {
	g, opts := NewWithT(t), Options{Namespace: "keys"}
	var accounts []string
	for job, manual := range map[Job]Job{NightlyAudit: Audit, NightlyDrill: Drill, Nightly: Failover} {
		objects, account := objectsOf(t, job, opts), podOf(t, job, opts).ServiceAccountName
		g.Expect(boundRoles(objects)).To(ConsistOf(boundRoles(objectsOf(t, manual, opts))))
		g.Expect(job.Policy()).To(Equal(manual.Policy()))
		g.Expect(names(objects)[:2]).To(Equal([]string{"Namespace vaultproof-system", "ServiceAccount vaultproof-system/" + account}))
		for _, object := range objects {
			if strings.HasSuffix(object.GetKind(), "RoleBinding") {
				g.Expect(object.Object["subjects"]).To(ConsistOf(
					map[string]any{"kind": "ServiceAccount", "name": account, "namespace": "vaultproof-system"}))
			}
		}
		accounts = append(accounts, account)
	}
	g.Expect(accounts).To(ConsistOf("vaultproof", "vaultproof-audit-keys", "vaultproof-drill-keys"))
}

func TestTheAuditLogsInWithItsOwnRole(t *testing.T) {
	g, c := NewWithT(t), podOf(t, NightlyAudit, Options{Namespace: "keys"}).Containers[0]
	g.Expect(c.Args).To(ContainElements("-profile=audit", "-namespace=keys", "-keep=14"))
	g.Expect(c.Args).NotTo(ContainElement(BeElementOf("-profile=failover", "-yes")))
	g.Expect(c.Env).To(ContainElements(HaveField("Value", "vaultproof-audit"), HaveField("Name", "VAULTPROOF_VAULT_JWT_FILE")))
	g.Expect(c.Env).NotTo(ContainElement(HaveField("Value", "vaultproof-nightly")))
}

func TestTheDrillHasItsBackupAndKeys(t *testing.T) {
	g := NewWithT(t)
	pod := podOf(t, NightlyDrill, Options{Namespace: "a", Backup: `s3://b/-trials=5: #"$(WEBHOOK)`, AllowSealAccess: true})
	c := pod.Containers[0]
	g.Expect(c.Command).To(ConsistOf(images.CommandPath))
	g.Expect(c.Args).To(ContainElements(`s3://b/-trials=5: #"$$(WEBHOOK)`, "--namespace=a", "--keys-file=/keys", "--allow-seal-access"))
	g.Expect(c.Args).To(ContainElement("--keep=14"))
	g.Expect(c.VolumeMounts).To(ContainElement(corev1.VolumeMount{Name: "keys", MountPath: "/keys", ReadOnly: true}))
	g.Expect(pod.Volumes[len(pod.Volumes)-1].Secret.SecretName).To(Equal("vaultproof-drill-a-keys"))
	g.Expect(c.EnvFrom[len(c.EnvFrom)-1].SecretRef.Name).To(Equal("vaultproof-drill-a-bucket"))
	g.Expect(c.Env).To(ConsistOf(HaveField("Name", "HOME"), HaveField("Name", "REGISTRY")))
}

func TestOnlyADrillOnGoogleCloudNamesTheMetadataServer(t *testing.T) {
	for _, c := range []struct {
		opts Options
		want bool
	}{
		{Options{Backup: "gs://b"}, true},
		{Options{Stack: true}, true},
		{Options{Backup: "s3://b"}, false},
		{Options{Stack: true, OtherKeyStore: true}, false},
	} {
		c.opts.Namespace = "a"
		named := slices.Contains(podOf(t, NightlyDrill, c.opts).Containers[0].Env,
			corev1.EnvVar{Name: "GCE_METADATA_HOST", Value: "metadata.google.internal"})
		NewWithT(t).Expect(named).To(Equal(c.want), "%+v", c.opts)
	}
}

func TestTheJobsOfTheStackUseItsKeyStore(t *testing.T) {
	for _, endpoint := range []string{"", "keys.example:443"} {
		client := fake.NewClientset(&corev1.ConfigMap{Namespace: "a", Name: "vault-custody", Data: map[string]string{"endpoint": endpoint}})
		for _, job := range scheduled {
			g, opts := NewWithT(t), Options{Namespace: "a"}
			g.Expect(job.Inspect(t.Context(), client, &opts)).To(Succeed())
			objects, pod, audits := objectsOf(t, job, opts), podOf(t, job, opts), job == NightlyAudit
			g.Expect(pod.Volumes).NotTo(ContainElement(HaveField("Name", BeElementOf("jwt", "keys"))))
			logsIn := slices.ContainsFunc(pod.Containers[0].Env, func(v corev1.EnvVar) bool { return v.Name == "VAULTPROOF_VAULT_ROLE" })
			g.Expect(logsIn).To(Equal(audits), job)
			reviewsTokens := objects.Find("ClusterRoleBinding", "vaultproof-auth-delegator"+job.suffix(opts)) != nil
			g.Expect(reviewsTokens).To(Equal(audits), job)
			g.Expect(objects.Find("Role", "vaultproof-key-store") != nil).To(Equal(!audits && endpoint != ""), job)
		}
	}
}
