package stack

import (
	"testing"

	. "github.com/onsi/gomega"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

const (
	sidecarPatch = `{kind: StatefulSet, metadata: {name: vault}, spec: {template: {spec: {
  imagePullSecrets: [{name: registry}],
  containers: [{name: bootstrap, volumeMounts: [{name: backup, mountPath: /snapshots, subPath: vault}],
    env: [{name: SNAPSHOT_EVERY, value: 10m}, {name: SNAPSHOT_DRILL, value: "6"}]}],
  volumes: [{name: backup, persistentVolumeClaim: {claimName: shared}}]}}}}`
	drillPatch = `{kind: CronJob, metadata: {name: vault-restore-drill}, spec: {jobTemplate: {spec: {template: {spec: {
  containers: [{name: drill, volumeMounts: [{name: backup, mountPath: /snapshots, subPath: vault}]}],
  volumes: [{name: backup, persistentVolumeClaim: {claimName: shared}}]}}}}}}`
)

func TestTheDrillGetsTheSidecarsSnapshotSettings(t *testing.T) {
	for _, patches := range [][]Patch{{{Text: sidecarPatch}}, {{Text: sidecarPatch}, {Text: drillPatch}}} {
		g, opts := NewWithT(t), production()
		opts.Snapshots, opts.Patches = "file:///snapshots/prod", patches
		objects, err := render(opts, testFacts(t))
		g.Expect(err).NotTo(HaveOccurred())
		var cronJob batchv1.CronJob
		g.Expect(runtime.DefaultUnstructuredConverter.FromUnstructured(objects.Find("CronJob", drillName).Object, &cronJob)).To(Succeed())
		pod := cronJob.Spec.JobTemplate.Spec.Template.Spec
		drill := pod.Containers[0]
		g.Expect(drill.VolumeMounts).To(HaveLen(5))
		mount, _ := podspec.MountOf(drill, "/snapshots/prod")
		g.Expect(mount.SubPath).To(Equal("vault"))
		g.Expect(podspec.VolumeNamed(pod, mount.Name).PersistentVolumeClaim.ClaimName).To(Equal("shared"))
		g.Expect(podspec.LiteralVariable(drill, "SNAPSHOT_EVERY")).To(Equal("10m"))
		g.Expect(podspec.LiteralVariable(drill, "SNAPSHOT_DRILL")).To(Equal("6"))
		g.Expect(pod.ImagePullSecrets).To(ConsistOf(corev1.LocalObjectReference{Name: "registry"}))
	}
}

func TestSnapshotsThatTheDrillCannotReadAreRefused(t *testing.T) {
	opts := production()
	opts.Snapshots = "file:///vault/data/bootstrap/s"
	_, err := render(opts, testFacts(t))
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("which the restore drill cannot mount")))
}
