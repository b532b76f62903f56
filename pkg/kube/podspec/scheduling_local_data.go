package podspec

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// CheckLocalData returns an error if one of the pods has Vault's data or keys in a directory of its node, and could
// start on another node if they were all deleted. Its arguments are those of [CheckScheduling].
func CheckLocalData(
	ctx context.Context, client kubernetes.Interface, container string, ownCordon func(*corev1.Node) bool, pods ...corev1.Pod,
) error {
	s := scheduler{client: client, ownCordon: ownCordon}
	for _, pod := range pods {
		containers := vaultContainers(&pod, container)
		if pod.Spec.NodeName == "" || len(containers) == 0 {
			continue
		}
		for _, v := range pod.Spec.Volumes {
			local, err := s.localVolume(ctx, &pod, v)
			var other string
			if err == nil && local.what != "" && holdsState(ctx, client, &pod, containers[0], v.Name) {
				other, err = s.otherNode(ctx, &pod, pods)
			}
			if err != nil {
				return fmt.Errorf("cannot verify that a replacement of pod %s would get volume %s: %w", pod.Name, v.Name, err)
			}
			if other != "" {
				return fmt.Errorf("volume %s of pod %s %s on node %s, and a replacement could start on node %s without "+
					"its files: %s", v.Name, pod.Name, local.what, pod.Spec.NodeName, other, local.fix)
			}
		}
	}
	return nil
}

// localVolume describes a volume that is, or may be, a directory of one node. It is the zero value for any other.
type localVolume struct{ what, fix string }

func (s *scheduler) localVolume(ctx context.Context, pod *corev1.Pod, v corev1.Volume) (localVolume, error) {
	pin := "add the nodeSelector " + corev1.LabelHostname + " to the pod template"
	if v.HostPath != nil {
		return localVolume{"is a hostPath", "move the files to a PVC, or " + pin}, nil
	}
	_, volume, err := s.volumeOf(ctx, pod, v)
	switch {
	case apierrors.IsNotFound(err): // CheckVolumes reports the PVC
		return localVolume{}, nil
	case volume == nil:
		return localVolume{}, err
	case volume.Spec.HostPath != nil, volume.Spec.Local != nil, volume.Spec.CSI != nil && namesHostPath(volume.Spec.CSI.Driver):
		return localVolume{"is a directory", "limit the nodeAffinity of PersistentVolume " + volume.Name + " to its node, or " + pin}, nil
	}
	return localVolume{}, nil
}

func namesHostPath(driver string) bool {
	return strings.Contains(strings.ReplaceAll(driver, "-", ""), "hostpath")
}

// holdsState reports whether a volume may have Vault's data, or the keys of an unsealer. Other directories of a node,
// such as that of an audit log, do not keep Vault from returning.
func holdsState(ctx context.Context, client kubernetes.Interface, pod *corev1.Pod, container, volume string) bool {
	p := Pod{Namespace: pod.Namespace, Container: container, Spec: pod.Spec}
	for _, kind := range []Kind{ConfigMap, Secret} {
		_ = p.Read(ctx, client, kind, p.UsedBy(p.StartContainers()...)) // the storage is then unknown, so any volume counts
	}
	for _, c := range pod.Spec.Containers {
		evidence, _ := p.Unseals(c)
		named := func(m corev1.VolumeMount) bool {
			return m.Name == volume && strings.Contains(p.Script(c, Triggers...), m.MountPath)
		}
		if evidence != "" && slices.ContainsFunc(c.VolumeMounts, named) {
			return true
		}
	}
	vault, storages := p.Vault(), p.PossibleStorage()
	unknown := len(storages) == 0
	for _, storage := range storages {
		dir := p.StoragePath(vault, storage)
		unknown = unknown || UsesDirectory(storage.Type) && (!strings.HasPrefix(dir, "/") || !Literal(dir))
		if mount, _ := MountOf(vault, dir); dir != "" && mount != nil && mount.Name == volume {
			return true
		}
	}
	writable := func(m corev1.VolumeMount) bool { return m.Name == volume && !m.ReadOnly }
	return unknown && slices.ContainsFunc(vault.VolumeMounts, writable)
}

// otherNode returns another node that could get a pod's replacement once the deleted pods are gone, or "". It ignores
// whether that node is full, which can change at any time.
func (s *scheduler) otherNode(ctx context.Context, pod *corev1.Pod, deleted []corev1.Pod) (string, error) {
	next, nodes, err := s.elsewhere(ctx, pod)
	if err != nil || len(nodes) == 0 {
		return "", err
	}
	list, err := s.client.CoreV1().Pods(pod.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", err
	}
	cluster := s.without(next, slices.DeleteFunc(list.Items, func(p corev1.Pod) bool {
		return slices.ContainsFunc(deleted, func(other corev1.Pod) bool { return samePod(&p, &other) })
	}))
	for _, node := range nodes {
		if cluster.antiAffinityConflict(next, &node) == "" {
			return node.Name, nil
		}
	}
	return "", nil
}

// CheckVolumes returns an error if a PVC of one of the pods would be lost with that pod.
func CheckVolumes(ctx context.Context, client kubernetes.Interface, pods ...corev1.Pod) error {
	for _, pod := range pods {
		for _, v := range pod.Spec.Volumes {
			if v.PersistentVolumeClaim == nil {
				continue
			}
			name := pod.Namespace + "/" + v.PersistentVolumeClaim.ClaimName
			claims := client.CoreV1().PersistentVolumeClaims(pod.Namespace)
			claim, err := claims.Get(ctx, v.PersistentVolumeClaim.ClaimName, metav1.GetOptions{})
			switch {
			case apierrors.IsNotFound(err) && pod.Status.Phase == corev1.PodRunning:
				return fmt.Errorf("PVC %s no longer exists, so the replacement of pod %s would not get its data: "+
					"take a snapshot, and recreate the PVC for its PersistentVolume", name, pod.Name)
			case apierrors.IsNotFound(err):
			case err != nil:
				return fmt.Errorf("cannot verify that PVC %s outlives pod %s: %w", name, pod.Name, err)
			case claim.DeletionTimestamp != nil:
				return fmt.Errorf("PVC %s is Terminating, so Kubernetes deletes it as soon as pod %s stops: "+
					"set the reclaim policy of PersistentVolume %s to Retain to keep the data", name, pod.Name, claim.Spec.VolumeName)
			}
		}
	}
	return nil
}
