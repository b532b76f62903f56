package failedrequests

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"
)

// object is a Kubernetes object as the fake API server stores it.
type object struct {
	metav1.PartialObjectMetadata
	resource schema.GroupResource
	fields   fields.Set
	json     []byte
}

var clusterScoped = []string{"Namespace", "Node", "PersistentVolume", "StorageClass", "IngressClass", "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"}

// parse reads an object in YAML or JSON. Its default namespace is Vault's.
func parse(text string) object {
	var o object
	o.json = must(yaml.YAMLToJSON([]byte(text)))
	o.PartialObjectMetadata = decode[metav1.PartialObjectMetadata](o.json)
	if !slices.Contains(clusterScoped, o.Kind) {
		o.Namespace = cmp.Or(o.Namespace, namespace)
	}
	o.CreationTimestamp = metav1.NewTime(time.Now().Add(-30 * day))
	content := decode[map[string]json.RawMessage](o.json)
	content["metadata"] = must(json.Marshal(o.ObjectMeta))
	o.json = must(json.Marshal(content))
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
	o.resource, o.fields = resource.GroupResource(), fields.Set{"metadata.name": o.Name}
	if o.Kind == "Pod" {
		p := decode[corev1.Pod](o.json)
		o.fields["spec.nodeName"], o.fields["status.phase"] = p.Spec.NodeName, string(p.Status.Phase)
	}
	return o
}

func decode[T any](text []byte) (value T) {
	if err := json.Unmarshal(text, &value); err != nil {
		panic(err)
	}
	return value
}

// objects returns the objects of the manifests, and those that controllers would create for them.
func (d *deployment) objects() (all []object) {
	add := func(format string, args ...any) { all = append(all, parse(fmt.Sprintf(format, args...))) }
	for text := range strings.SplitSeq(strings.TrimPrefix(d.manifests, "\n---\n"), "\n---\n") {
		add("%s", text)
	}
	set := ofKind[appsv1.StatefulSet](all, "StatefulSet")[0]
	for i, p := range d.pods {
		add("%s", must(json.Marshal(p.object(set, i))))
		add(`{apiVersion: v1, kind: Node, metadata: {name: node-%d, labels: {dedicated: vault, topology.kubernetes.io/zone: zone-%[1]d}},
			spec: {taints: [{key: dedicated, value: vault, effect: NoSchedule}]}, status: {conditions: [{type: Ready, status: "True"}]}}`, i)
		add(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-%s}, spec: {volumeName: %[1]s}, status: {phase: Bound}}`, p.name)
		add(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s},
			spec: {nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: In, values: [%s]}]}]}}}}`, p.name, p.zoneOfVolume)
	}
	pods := ofKind[corev1.Pod](all, "Pod")
	for _, s := range ofKind[corev1.Service](all, "Service") {
		var endpoints []string
		for _, p := range pods {
			if len(s.Spec.Selector) > 0 && labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(p.Labels)) {
				endpoints = append(endpoints, fmt.Sprintf(`{addresses: [%s], hostname: %s, targetRef: {kind: Pod, name: %[2]s}}`, p.Status.PodIP, p.Name))
			}
		}
		if len(endpoints) > 0 {
			add(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: %s, labels: {kubernetes.io/service-name: %[1]s}},
				addressType: IPv4, ports: [{name: %s, port: %d}], endpoints: [%s]}`, s.Name, s.Spec.Ports[0].Name, s.Spec.Ports[0].Port, strings.Join(endpoints, ","))
		}
	}
	return all
}

func ofKind[T any](all []object, kind string) (found []T) {
	for _, o := range all {
		if o.Kind == kind {
			found = append(found, decode[T](o.json))
		}
	}
	return found
}

// object returns the running pod with this ordinal.
func (p pod) object(set appsv1.StatefulSet, ordinal int) *corev1.Pod {
	address := fmt.Sprint("192.0.2.", 10+ordinal)
	o := &corev1.Pod{
		APIVersion: "v1", Kind: "Pod",
		Name: p.name, Labels: maps.Clone(set.Spec.Template.Labels),
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: set.Kind, Name: set.Name, Controller: new(true)}},
		Spec:            *set.Spec.Template.Spec.DeepCopy(),
		Status: corev1.PodStatus{
			Phase: corev1.PodRunning, PodIP: address, PodIPs: []corev1.PodIP{{IP: address}},
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
		},
	}
	o.Labels["vault-active"] = fmt.Sprint(ordinal == 0)
	o.Labels[appsv1.ControllerRevisionHashLabelKey] = set.Status.UpdateRevision
	o.Spec.NodeName = fmt.Sprint("node-", ordinal)
	o.Spec.Volumes = append(o.Spec.Volumes,
		corev1.Volume{Name: "data", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-" + p.name}},
		corev1.Volume{Name: "token", Projected: &corev1.ProjectedVolumeSource{
			Sources: []corev1.VolumeProjection{{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{Path: "token"}}},
		}})
	for i := range o.Spec.Containers {
		c := &o.Spec.Containers[i]
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "token", MountPath: "/var/run/secrets/kubernetes.io/serviceaccount"})
		o.Status.ContainerStatuses = append(o.Status.ContainerStatuses, corev1.ContainerStatus{
			Name: c.Name, Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(time.Now().Add(-day))}},
		})
	}
	p.edit(o)
	return o
}
