package podspec

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	volumehelpers "k8s.io/component-helpers/storage/volume"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// move finds another node for a pod, or returns why it found none. It relies on neither preemption nor an autoscaler.
func (s *scheduler) move(ctx context.Context, pod *corev1.Pod, from *corev1.Node) error {
	candidates := slices.DeleteFunc(slices.Clone(s.nodes), func(n corev1.Node) bool {
		return n.Name == from.Name || !s.accepts(&n, pod.Spec)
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
		_, volume, err := s.volumeOf(ctx, pod, v)
		if err == nil && volume == nil {
			err = errors.New("it is not bound")
		}
		if err != nil {
			return nil, fmt.Errorf("the volume of PVC %s may be bound to that node (%w)", name, err)
		}
		nodes = slices.DeleteFunc(nodes, func(n corev1.Node) bool { return volume.Spec.HostPath != nil || !canMount(n, volume) })
		if len(nodes) == 0 {
			return nil, fmt.Errorf("no other available node can mount the volume of PVC %s", name)
		}
	}
	return nodes, nil
}

// elsewhere returns a pod's replacement, and the other nodes that accept it and may mount its volumes. There are none if
// the pod is not recreated, or if its template bypasses the scheduler.
func (s *scheduler) elsewhere(ctx context.Context, pod *corev1.Pod) (next *corev1.Pod, nodes []corev1.Node, err error) {
	if err := s.readNodes(ctx); err != nil {
		return nil, nil, err
	}
	others := slices.DeleteFunc(slices.Clone(s.nodes), func(n corev1.Node) bool { return n.Name == pod.Spec.NodeName })
	nodes, err = s.mayMount(ctx, pod, others)
	if err != nil || len(nodes) == 0 {
		return nil, nil, err
	}
	c, _ := readController(ctx, s.client, pod) // replacement returns the error
	if c != nil {
		template, _, _ := c.nextTemplate(ctx, pod)
		if template != nil && template.Spec.NodeName == pod.Spec.NodeName {
			return nil, nil, nil
		}
	}
	next, err = s.replacement(ctx, pod)
	if err != nil || next == nil {
		return nil, nil, err
	}
	return next, slices.DeleteFunc(nodes, func(n corev1.Node) bool { return !s.accepts(&n, next.Spec) }), nil
}

func (s *scheduler) accepts(node *corev1.Node, spec corev1.PodSpec) bool {
	refusal, _ := s.refusal(node, spec)
	return refusal == ""
}

// mayMount is the counterpart of nodesWithVolumes: it removes only the nodes that a volume is known to exclude.
func (s *scheduler) mayMount(ctx context.Context, pod *corev1.Pod, nodes []corev1.Node) ([]corev1.Node, error) {
	for _, v := range pod.Spec.Volumes {
		claim, volume, err := s.volumeOf(ctx, pod, v)
		switch {
		case apierrors.IsNotFound(err):
			return nil, nil
		case err != nil && !apierrors.IsForbidden(err):
			return nil, err
		case volume != nil:
			nodes = slices.DeleteFunc(nodes, func(n corev1.Node) bool { return !canMount(n, volume) })
		case claim != nil: // a volume that is provisioned for a node is in the zone of that node
			first := nodeNamed(s.nodes, claim.Annotations[volumehelpers.AnnSelectedNode])
			nodes = slices.DeleteFunc(nodes, func(n corev1.Node) bool {
				return first != nil && first.Labels[corev1.LabelTopologyZone] != n.Labels[corev1.LabelTopologyZone]
			})
		}
	}
	return nodes, nil
}

// volumeOf returns the PVC of a pod's volume and its PersistentVolume, as far as they exist and can be read.
func (s *scheduler) volumeOf(
	ctx context.Context, pod *corev1.Pod, v corev1.Volume,
) (*corev1.PersistentVolumeClaim, *corev1.PersistentVolume, error) {
	if v.PersistentVolumeClaim == nil {
		return nil, nil, nil
	}
	core := s.client.CoreV1()
	claim, err := core.PersistentVolumeClaims(pod.Namespace).Get(ctx, v.PersistentVolumeClaim.ClaimName, metav1.GetOptions{})
	if err != nil {
		return nil, nil, err
	}
	if claim.Spec.VolumeName == "" {
		return claim, nil, nil
	}
	volume, err := core.PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	if err != nil {
		return claim, nil, err
	}
	return claim, volume, nil
}

// canMount reports whether the scheduler lets a node mount a volume.
func canMount(node corev1.Node, volume *corev1.PersistentVolume) bool {
	if affinity := volume.Spec.NodeAffinity; affinity != nil && affinity.Required != nil {
		admitted, err := kube.Admits(*affinity.Required, node)
		return admitted && err == nil
	}
	zone := volume.Labels[corev1.LabelTopologyZone]
	return zone == "" || zone == node.Labels[corev1.LabelTopologyZone]
}
