package stack

import (
	"reflect"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestPlacementOptions(t *testing.T) {
	ssd := "ssd"
	own := []corev1.Toleration{{Key: "pool", Operator: corev1.TolerationOpExists}}
	for name, c := range map[string]struct {
		change func(*Options)
		right  func(set appsv1.StatefulSetSpec, drill corev1.PodSpec) bool
	}{
		"by the overlay": {func(*Options) {}, func(set appsv1.StatefulSetSpec, drill corev1.PodSpec) bool {
			return set.Template.Spec.NodeSelector["dedicated"] == "vault" && len(drill.Tolerations) == 1 && *set.VolumeClaimTemplates[0].Spec.StorageClassName == "standard"
		}},
		"anywhere": {func(o *Options) {
			o.NodeSelector, o.Tolerations, o.Zones = map[string]string{}, []corev1.Toleration{}, 1
		}, func(set appsv1.StatefulSetSpec, drill corev1.PodSpec) bool {
			pod := set.Template.Spec
			return len(pod.NodeSelector)+len(pod.Tolerations)+len(drill.NodeSelector)+len(drill.Tolerations) == 0 &&
				pod.TopologySpreadConstraints[0].WhenUnsatisfiable == corev1.ScheduleAnyway
		}},
		"on dedicated nodes": {func(o *Options) { o.NodeSelector, o.Tolerations = map[string]string{"pool": "secrets"}, own }, func(set appsv1.StatefulSetSpec, drill corev1.PodSpec) bool {
			pod := set.Template.Spec
			return reflect.DeepEqual(pod.NodeSelector, map[string]string{"pool": "secrets"}) && slices.Equal(pod.Tolerations, own) && slices.Equal(drill.Tolerations, own)
		}},
		"in two zones, on SSDs": {func(o *Options) { o.Overlay, o.Zones, o.StorageClass = overlayGKE, 2, ssd }, func(set appsv1.StatefulSetSpec, _ corev1.PodSpec) bool {
			spread := set.Template.Spec.TopologySpreadConstraints[0]
			return spread.WhenUnsatisfiable == corev1.DoNotSchedule && *spread.MinDomains == 2 && *set.VolumeClaimTemplates[0].Spec.StorageClassName == ssd
		}},
	} {
		opts := testOptions()
		c.change(&opts)
		objects, err := render(opts, testFacts(t))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		set := typed(t, objects, "StatefulSet", statefulSetName, &appsv1.StatefulSet{})
		drill := typed(t, objects, "CronJob", drillName, &batchv1.CronJob{})
		if !c.right(set.Spec, drill.Spec.JobTemplate.Spec.Template.Spec) {
			t.Errorf("%s: the pods are placed by %+v", name, set.Spec)
		}
	}
	opts := testOptions()
	opts.GivenNamespace = true
	objects, err := render(opts, testFacts(t))
	if err != nil || objects.Find("Namespace", opts.Namespace) != nil {
		t.Errorf("a given namespace is among the objects %v (%v)", kube.Objects(objects), err)
	}
	if _, err := (Options{Zones: 4}).withDefaults(); err == nil {
		t.Error("four zones were accepted for three pods")
	}
}
