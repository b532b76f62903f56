package stack

import (
	"fmt"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

const (
	drillContainer = "drill"
	// drillVolume is the name of the snapshots' volume in the drill's pod, where the sidecar's name may be taken.
	drillVolume = "vaultproof-snapshots"
)

// drillSettings are the sidecar's variables that the drill must agree with.
var drillSettings = []string{"SNAPSHOT_URL", "SNAPSHOT_ENDPOINT", "SNAPSHOT_EVERY", "SNAPSHOT_DRILL"}

// completeDrill gives the restore drill the snapshot settings, the snapshot volume and the pull secrets of Vault's
// patched pods. Without them, it would fail and could not even store that result.
func completeDrill(objects kube.Objects, location string) error {
	set, err := statefulSetOf(objects)
	if err != nil {
		return err
	}
	object := objects.Find("CronJob", drillName)
	var cronJob batchv1.CronJob
	err = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &cronJob)
	if err != nil {
		return fmt.Errorf("reading CronJob %s: %w", drillName, err)
	}
	vault, pod := set.Spec.Template.Spec, &cronJob.Spec.JobTemplate.Spec.Template.Spec
	i := slices.IndexFunc(pod.Containers, func(c corev1.Container) bool { return c.Name == drillContainer })
	if i < 0 {
		return fmt.Errorf("a patch removes the container %s from CronJob %s: suspend the CronJob instead", drillContainer, drillName)
	}
	sidecar, drill := kube.Container(vault, sidecarName), &pod.Containers[i]
	if pod.ImagePullSecrets == nil {
		pod.ImagePullSecrets = vault.ImagePullSecrets
	}
	for _, variable := range sidecar.Env {
		at := slices.IndexFunc(drill.Env, func(v corev1.EnvVar) bool { return v.Name == variable.Name })
		switch {
		case !slices.Contains(drillSettings, variable.Name):
		case at < 0:
			drill.Env = append(drill.Env, variable)
		default:
			drill.Env[at] = variable
		}
	}
	directory, onVolume := strings.CutPrefix(location, "file://")
	mounted, _ := podspec.MountOf(*drill, directory)
	suspended := cronJob.Spec.Suspend != nil && *cronJob.Spec.Suspend
	if onVolume && mounted == nil {
		mount, _ := podspec.MountOf(sidecar, directory) // checkSnapshotVolume has found it
		shared := slices.IndexFunc(vault.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
		switch {
		case shared >= 0:
			own := *mount
			own.Name = drillVolume
			drill.VolumeMounts = append(drill.VolumeMounts, own)
			pod.Volumes = append(pod.Volumes, corev1.Volume{Name: drillVolume, VolumeSource: vault.Volumes[shared].VolumeSource})
		case !suspended:
			return fmt.Errorf("snapshots is %s, but each pod has its own volume %s, which the restore drill cannot mount: "+
				"mount a shared volume with a patch, or set `snapshots: gs://BUCKET/PREFIX`. To run without the drill, patch "+
				"CronJob %s with `spec: {suspend: true}`", location, mount.Name, drillName)
		}
	}
	spec, err := runtime.DefaultUnstructuredConverter.ToUnstructured(pod)
	if err != nil {
		return fmt.Errorf("completing CronJob %s: %w", drillName, err)
	}
	return objects.Set("CronJob", drillName, spec, "spec", "jobTemplate", "spec", "template", "spec")
}
