package lint

import (
	"cmp"
	"encoding/json"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	nodev1 "k8s.io/api/node/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// maxReplicas is far above the size of any Vault cluster, and limits the pods that are made.
const maxReplicas = 100

// addImplied adds the objects that would exist next to the manifests: Vault's namespace, its pods, and the gateways of
// its routes.
func (s *store) addImplied(vault manifest.Vault) error {
	namespace := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "Namespace"}}
	var source manifest.Object
	if declared := s.get("", "namespaces", "", s.namespace); declared != nil {
		namespace, source = declared.Unstructured, declared.source
	} else {
		namespace.SetAnnotations(map[string]string{target.ImpliedNamespace: "true"})
	}
	namespace.SetName(s.namespace)
	namespace.SetLabels(labels.Merge(namespace.GetLabels(), labels.Set{corev1.LabelMetadataName: asLabel(s.namespace)}))
	if err := s.add(namespace, source); err != nil {
		return err
	}
	if err := s.addPods(vault, namespace); err != nil {
		return err
	}
	return s.addGateways()
}

func (s *store) addPods(vault manifest.Vault, namespace *unstructured.Unstructured) error {
	text, err := json.Marshal(s.placeholders.resolve(vault.Object, true))
	if err != nil {
		return err
	}
	var set appsv1.StatefulSet // a Deployment has a subset of its fields
	if err := json.Unmarshal(text, &set); err != nil {
		return invalid(vault.Object, err)
	}
	replicas := int(*cmp.Or(set.Spec.Replicas, new(int32(1))))
	if replicas < 1 || replicas > maxReplicas {
		return fmt.Errorf("%s:%d: %s has %d replicas: set the number that it runs with, from 1 to %d", vault.File, vault.FieldLine("spec", "replicas"), vault, replicas, maxReplicas)
	}
	if selector, err := metav1.LabelSelectorAsSelector(set.Spec.Selector); err != nil || selector.Empty() || !selector.Matches(labels.Set(set.Spec.Template.Labels)) {
		return fmt.Errorf("%s:%d: the selector of %s does not match the labels of its pod template, so Kubernetes rejects it: make them match", vault.File, vault.FieldLine("spec", "selector"), vault)
	}
	for ordinal := range replicas {
		fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(s.admitScheduling(podOf(&set, ordinal, namespace), namespace.GetAnnotations()))
		if err != nil {
			return err
		}
		if err := s.add(&unstructured.Unstructured{Object: fields}, manifest.Object{}); err != nil {
			return err
		}
	}
	return nil
}

// podOf returns a pod as the workload's controller and a service mesh would create it.
func podOf(set *appsv1.StatefulSet, ordinal int, namespace *unstructured.Unstructured) *corev1.Pod {
	template := set.Spec.Template.DeepCopy()
	pod := &corev1.Pod{APIVersion: "v1", Kind: "Pod", ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	pod.Name, pod.Namespace = fmt.Sprintf("%s-%d", set.Name, ordinal), namespace.GetName()
	pod.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: set.Kind, Name: set.Name, Controller: new(true)}}
	pod.Status.PodIP = fmt.Sprintf("192.0.2.%d", ordinal+1) // reserved for documentation
	pod.Status.PodIPs = []corev1.PodIP{{IP: pod.Status.PodIP}}
	if set.Kind == "StatefulSet" {
		pod.Labels[appsv1.StatefulSetPodNameLabel], pod.Labels[appsv1.PodIndexLabel] = pod.Name, fmt.Sprint(ordinal)
		pod.Spec.Hostname, pod.Spec.Subdomain = pod.Name, set.Spec.ServiceName
	}
	pod.Spec.Volumes = podspec.WithClaims(pod.Spec.Volumes, set.Spec.VolumeClaimTemplates, pod.Name)
	marks := labels.Merge(labels.Merge(namespace.GetLabels(), namespace.GetAnnotations()), labels.Merge(pod.Labels, pod.Annotations))
	if proxy := injectedProxy(marks); proxy != "" && !pod.Spec.HostNetwork { // a mesh skips such pods
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: proxy})
	}
	return pod
}

// injectedProxy returns the container that a service mesh adds for these labels and annotations; empty if none does.
func injectedProxy(marks labels.Set) string {
	switch istio := marks["sidecar.istio.io/inject"]; {
	case marks["istio-injection"] == "disabled" && istio == "true": // the namespace overrides the pod
		return ""
	case istio == "true", istio != "false" && (marks["istio-injection"] == "enabled" || marks["istio.io/rev"] != ""):
		return "istio-proxy"
	case marks["linkerd.io/inject"] == "enabled":
		return "linkerd-proxy"
	case marks["kuma.io/sidecar-injection"] == "enabled":
		return "kuma-sidecar"
	case marks["consul.hashicorp.com/connect-inject"] == "true":
		return "consul-dataplane"
	}
	return ""
}

const gatewayGroup = "gateway.networking.k8s.io"

// addGateways adds the gateways that HTTPRoutes refer to, which a platform team usually defines elsewhere. The
// listener is assumed to use HTTPS. It cannot pass TLS through, whatever its settings.
func (s *store) addGateways() error {
	listeners := map[objectKey][]any{}
	for _, route := range s.objects[schema.GroupResource{Group: gatewayGroup, Resource: "httproutes"}] {
		parents, _, _ := unstructured.NestedSlice(route.Object, "spec", "parentRefs")
		for _, item := range parents {
			parent, _ := item.(map[string]any)
			namespace, _ := parent["namespace"].(string)
			name, _ := parent["name"].(string)
			if key := (objectKey{namespace: cmp.Or(namespace, route.GetNamespace()), name: name}); s.get(gatewayGroup, "gateways", key.namespace, name) == nil {
				listeners[key] = append(listeners[key], map[string]any{"name": parent["sectionName"], "port": parent["port"], "protocol": "HTTPS", "hostname": "*"})
			}
		}
	}
	for key, all := range listeners {
		gateway := &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": gatewayGroup + "/v1", "kind": "Gateway", "metadata": map[string]any{"namespace": key.namespace, "name": key.name},
			"spec": map[string]any{"gatewayClassName": "unknown", "listeners": all},
		}}
		if err := s.add(gateway, manifest.Object{}); err != nil {
			return err
		}
	}
	return nil
}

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
