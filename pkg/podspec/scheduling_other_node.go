package podspec

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// move finds another node for a pod, or returns why it found none. It relies on neither preemption nor an autoscaler.
func (s *scheduler) move(ctx context.Context, pod *corev1.Pod, from *corev1.Node) error {
	candidates := slices.DeleteFunc(slices.Clone(s.nodes), func(n corev1.Node) bool {
		refusal, _ := s.refusal(&n, pod.Spec)
		return n.Name == from.Name || refusal != ""
	})
	if len(candidates) == 0 {
		return errors.New("no other node accepts the pod")
	}
	candidates, err := s.nodesWithVolumes(ctx, pod, candidates)
	if err != nil {
		return err
	}
	pods, err := s.client.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("the pods on the other nodes cannot be listed (%w)", err)
	}
	cluster := s.without(pod, pods.Items)
	for _, to := range candidates {
		if cluster.refusal(pod, &to) == "" {
			pod.Spec.NodeName = to.Name
			s.moved = append(s.moved, *pod)
			return nil
		}
	}
	return errors.New("no other node satisfies the pod's resource requests, affinity and topology spread")
}

// nodesWithVolumes returns the nodes that can mount all volumes of a pod, or an error if no node can.
func (s *scheduler) nodesWithVolumes(ctx context.Context, pod *corev1.Pod, nodes []corev1.Node) ([]corev1.Node, error) {
	for _, v := range pod.Spec.Volumes {
		if v.HostPath != nil {
			return nil, fmt.Errorf("volume %s is a path on that node", v.Name)
		}
		if v.PersistentVolumeClaim == nil {
			continue
		}
		name := v.PersistentVolumeClaim.ClaimName
		claim, err := s.client.CoreV1().PersistentVolumeClaims(pod.Namespace).Get(ctx, name, metav1.GetOptions{})
		var volume *corev1.PersistentVolume
		if err == nil {
			volume, err = s.client.CoreV1().PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
		}
		if err != nil {
			return nil, fmt.Errorf("the volume of PVC %s may be bound to that node (%w)", name, err)
		}
		nodes = slices.DeleteFunc(nodes, func(n corev1.Node) bool { return !canMount(n, volume) })
		if len(nodes) == 0 {
			return nil, fmt.Errorf("no other available node can mount the volume of PVC %s", name)
		}
	}
	return nodes, nil
}

func canMount(node corev1.Node, volume *corev1.PersistentVolume) bool {
	if affinity := volume.Spec.NodeAffinity; affinity != nil && affinity.Required != nil {
		admitted, err := kube.Admits(*affinity.Required, node)
		return admitted && err == nil
	}
	zone := volume.Labels[corev1.LabelTopologyZone]
	return volume.Spec.HostPath == nil && (zone == "" || zone == node.Labels[corev1.LabelTopologyZone])
}
