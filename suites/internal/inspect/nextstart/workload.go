package nextstart

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const statefulSet = "StatefulSet"

// maxPods limits the pods that are evaluated, because spec.replicas may be any number.
const maxPods = 100

// workload is the StatefulSet or Deployment that recreates the pods.
type workload struct {
	metav1.ObjectMeta
	kind     string
	replicas int
	// template lacks the volumes that a StatefulSet replaces with those of its claims.
	template corev1.PodTemplateSpec

	// The following are empty for a Deployment.
	onDelete, parallel bool
	firstOrdinal       int
	service, revision  string
	claims             []corev1.PersistentVolumeClaim
	retention          appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy
}

func readWorkload(ctx context.Context, t *target.Target) (workload, error) {
	w := workload{kind: statefulSet, replicas: min(t.Replicas, maxPods)}
	if t.StatefulSet == "" {
		deployment, err := t.Client.AppsV1().Deployments(t.Namespace).Get(ctx, t.Deployment, metav1.GetOptions{})
		if err != nil {
			return w, fmt.Errorf("reading Deployment %s/%s: %w", t.Namespace, t.Deployment, err)
		}
		w.kind, w.ObjectMeta, w.template = "Deployment", deployment.ObjectMeta, *cmp.Or(t.LiveTemplate(), &deployment.Spec.Template)
		return w, nil
	}
	set, err := t.ReadStatefulSet(ctx)
	if err != nil {
		return w, err
	}
	w.ObjectMeta, w.template, w.claims = set.ObjectMeta, set.Spec.Template, set.Spec.VolumeClaimTemplates
	w.template = *cmp.Or(t.LiveTemplate(), &w.template)
	w.service, w.revision = set.Spec.ServiceName, set.Status.UpdateRevision
	w.onDelete = set.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType
	w.parallel = set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement
	if policy := set.Spec.PersistentVolumeClaimRetentionPolicy; policy != nil {
		w.retention = *policy
	}
	if set.Spec.Ordinals != nil {
		w.firstOrdinal = int(set.Spec.Ordinals.Start)
	}
	w.template.Spec.Volumes = slices.DeleteFunc(w.template.Spec.Volumes, func(v corev1.Volume) bool {
		return slices.ContainsFunc(w.claims, func(claim corev1.PersistentVolumeClaim) bool { return claim.Name == v.Name })
	})
	return w, nil
}

func (s *Start) workloadName() string {
	return s.workload.kind + " " + s.Namespace + "/" + s.workload.Name
}

// pods returns the pods as their controller would create them. Those of a Deployment have no name yet.
func (s *Start) pods() []corev1.Pod {
	w := s.workload
	var all []corev1.Pod
	for i := range w.replicas {
		pod := corev1.Pod{Spec: *s.Spec.DeepCopy(),
			Namespace: s.Namespace, GenerateName: w.Name + "-", Labels: map[string]string{}, Annotations: w.template.Annotations}
		maps.Copy(pod.Labels, w.template.Labels)
		if w.kind == statefulSet {
			ordinal := strconv.Itoa(w.firstOrdinal + i)
			pod.Name = w.Name + "-" + ordinal
			pod.Spec.Hostname, pod.Spec.Subdomain = pod.Name, w.service
			pod.Labels[appsv1.StatefulSetPodNameLabel], pod.Labels[appsv1.PodIndexLabel] = pod.Name, ordinal
			pod.Labels[appsv1.ControllerRevisionHashLabelKey] = w.revision
			pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: w.kind, Name: w.Name, UID: w.UID, Controller: new(true)}}
		}
		pod.Spec.Volumes = podspec.WithClaims(pod.Spec.Volumes, w.claims, pod.Name)
		all = append(all, pod)
	}
	return all
}

// upToDate reports whether a pod was created from the current template. Its spec then differs only by what admission
// webhooks add, and they would add that again.
func (s *Start) upToDate(pod corev1.Pod) bool {
	return s.workload.kind != statefulSet || pod.Labels[appsv1.ControllerRevisionHashLabelKey] == s.workload.revision
}

func (s *Start) serviceAccount() string {
	return cmp.Or(s.Spec.ServiceAccountName, s.Spec.DeprecatedServiceAccount, "default")
}

// user returns the ID that Vault runs as; 0 if the image or the platform chooses it.
func (s *Start) user() int64 { return *cmp.Or(podspec.RunAsUser(s.Spec, s.Vault()), new(int64)) }

// Sidecars returns the containers that run at the same time as Vault's.
func (s *Start) Sidecars() (all []corev1.Container) {
	for _, c := range s.Spec.InitContainers {
		if c.RestartPolicy != nil {
			all = append(all, c)
		}
	}
	for _, c := range s.Spec.Containers {
		if c.Name != s.Container {
			all = append(all, c)
		}
	}
	return all
}
