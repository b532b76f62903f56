package stack

import (
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestTheRenewalJobRunsWhereVaultDoes(t *testing.T) {
	g := NewWithT(t)
	objects := renderPatched(t, podPatch("{nodeSelector: {pool: secrets}, imagePullSecrets: [{name: registry}]}"), Patch{
		Target: PatchTarget{Kind: "CronJob", Name: renewalName},
		Text:   "spec: {jobTemplate: {spec: {template: {spec: {tolerations: [{key: own, operator: Exists}]}}}}}",
	})
	vault := typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{}).Spec.Template.Spec
	job := typed(t, objects, "CronJob", renewalName, &batchv1.CronJob{}).Spec.JobTemplate.Spec.Template.Spec
	g.Expect(job.NodeSelector).To(Equal(map[string]string{"dedicated": "vault", "pool": "secrets"}))
	g.Expect(job.ImagePullSecrets).To(ConsistOf(corev1.LocalObjectReference{Name: "registry"}))
	g.Expect(job.Tolerations).To(ConsistOf(HaveField("Key", "own")))
	g.Expect(job.ServiceAccountName).NotTo(Equal(vault.ServiceAccountName))
}

func TestTheRenewalJobRunsOnlyWithoutCertManager(t *testing.T) {
	g := NewWithT(t)
	for _, managed := range []bool{false, true} {
		opts, err := testOptions().withDefaults()
		g.Expect(err).NotTo(HaveOccurred())
		f := placeholders
		f.tls.managed = managed
		objects, err := render(opts, f)
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(typed(t, objects, "CronJob", renewalName, &batchv1.CronJob{}).Spec.Suspend).To(HaveValue(Equal(managed)))
	}
	for _, object := range printedManifests(t, testOptions()) {
		g.Expect(object.GetName()).NotTo(Equal(renewalName))
	}
}
