package lint

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// admitScheduling adds the node selector and the tolerations that the API server takes from a pod's RuntimeClass and
// from the annotations of its namespace. It ignores invalid ones.
func (s *store) admitScheduling(pod *corev1.Pod, namespace map[string]string) *corev1.Pod {
	var class nodev1.RuntimeClass
	if name := pod.Spec.RuntimeClassName; name != nil {
		if o := s.get(nodev1.GroupName, "runtimeclasses", "", *name); o != nil && json.Unmarshal(o.json, &class) == nil && class.Scheduling != nil {
			pod.Spec.NodeSelector = labels.Merge(pod.Spec.NodeSelector, class.Scheduling.NodeSelector)
			pod.Spec.Tolerations = append(pod.Spec.Tolerations, class.Scheduling.Tolerations...)
		}
	}
	for _, key := range []string{"scheduler.alpha.kubernetes.io/node-selector", "openshift.io/node-selector"} {
		if selector, err := labels.ConvertSelectorToLabelsMap(namespace[key]); err == nil && len(selector) > 0 {
			pod.Spec.NodeSelector = labels.Merge(pod.Spec.NodeSelector, selector)
		}
	}
	var tolerations []corev1.Toleration
	if json.Unmarshal([]byte(namespace["scheduler.alpha.kubernetes.io/defaultTolerations"]), &tolerations) == nil {
		pod.Spec.Tolerations = append(pod.Spec.Tolerations, tolerations...)
	}
	return pod
}
