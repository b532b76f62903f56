package storedkeys

import (
	"maps"
	"regexp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// field is a value in an object that may hold a secret.
type field struct {
	label string // for messages
	name  string // the user's name for the value; may be empty
	path  []string
	value []byte
	// message means that a program wrote the value as free text.
	message bool
}

// typed converts an unstructured object of a built-in kind. It returns any other object unchanged.
func typed(object runtime.Object) runtime.Object {
	u, ok := object.(*unstructured.Unstructured)
	if !ok {
		return object
	}
	converted, err := scheme.Scheme.New(u.GroupVersionKind())
	if err != nil || runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, converted) != nil {
		return object
	}
	return converted
}

func fieldsOf(object runtime.Object, metadata metav1.Object) []field {
	var fields []field
	switch o := object.(type) {
	case *corev1.Secret:
		fields = append(entries("key ", o.Data, "data"), entries("key ", o.StringData, "stringData")...)
	case *corev1.ConfigMap:
		fields = append(entries("key ", o.Data, "data"), entries("key ", o.BinaryData, "binaryData")...)
	case *corev1.Event:
		fields = []field{{label: "its message", path: []string{"message"}, value: []byte(o.Reason + "\n" + o.Message), message: true}}
	case *corev1.Pod:
		fields = terminationMessages(o)
	case *appsv1.ControllerRevision:
		fields = revisionFields(o)
	}
	if template, path := PodTemplate(object); template != nil {
		fields = append(fields, podFields(template, path)...)
	}
	fields = append(fields, entries("label ", metadata.GetLabels(), "metadata", "labels")...)
	return append(fields, entries("annotation ", metadata.GetAnnotations(), "metadata", "annotations")...)
}

func terminationMessages(pod *corev1.Pod) (fields []field) {
	for _, c := range kube.AllStatuses(pod) {
		for _, ended := range []*corev1.ContainerStateTerminated{c.State.Terminated, c.LastTerminationState.Terminated} {
			if ended != nil {
				fields = append(fields, field{
					label: "the termination message of container " + c.Name, path: []string{"status"}, value: []byte(ended.Message), message: true,
				})
			}
		}
	}
	return fields
}

func entries[V string | []byte](prefix string, values map[string]V, path ...string) []field {
	var fields []field
	for _, name := range slices.Sorted(maps.Keys(values)) {
		fields = append(fields, field{prefix + name, name, slices.Concat(path, []string{name}), []byte(values[name]), false})
	}
	return fields
}

// PodTemplate returns the pod template of a typed workload and its path, or the spec of a pod. It returns nil for any
// other object.
func PodTemplate(object runtime.Object) (*corev1.PodTemplateSpec, []string) {
	path := []string{"spec", "template"}
	switch o := object.(type) {
	case *corev1.Pod:
		return &corev1.PodTemplateSpec{Spec: o.Spec}, nil
	case *appsv1.Deployment:
		return &o.Spec.Template, path
	case *appsv1.StatefulSet:
		return &o.Spec.Template, path
	case *appsv1.DaemonSet:
		return &o.Spec.Template, path
	case *appsv1.ReplicaSet:
		return &o.Spec.Template, path
	case *batchv1.Job:
		return &o.Spec.Template, path
	case *batchv1.CronJob:
		return &o.Spec.JobTemplate.Spec.Template, []string{"spec", "jobTemplate", "spec", "template"}
	}
	return nil, nil
}

func podFields(template *corev1.PodTemplateSpec, path []string) []field {
	fields := entries("annotation ", template.Annotations, slices.Concat(path, []string{"metadata", "annotations"})...)
	add := func(list string, c corev1.Container) {
		at := slices.Concat(path, []string{"spec", list, c.Name})
		for _, e := range c.Env {
			if e.Value != "" {
				fields = append(fields, field{"env " + e.Name + " of container " + c.Name, e.Name, slices.Concat(at, []string{"env", e.Name}), []byte(e.Value), false})
			}
		}
		fields = append(fields, field{label: "the commands of container " + c.Name, path: at, value: []byte(podspec.CommandLines(c))})
	}
	for _, c := range template.Spec.InitContainers {
		add("initContainers", c)
	}
	for _, c := range template.Spec.Containers {
		add("containers", c)
	}
	for _, c := range template.Spec.EphemeralContainers {
		add("ephemeralContainers", corev1.Container(c.EphemeralContainerCommon))
	}
	return fields
}

var (
	// serverCommand matches a command that starts a server, and serverImage an image that does so by default.
	serverCommand = regexp.MustCompile(`\b(vault|bao|entrypoint\.sh) server\b|^server\s+-(config|dev)`)
	serverImage   = regexp.MustCompile(`(^|/)(vault|openbao)(-enterprise)?[:@]`)
)

// RunsServer reports whether a container runs a Vault server.
func RunsServer(c corev1.Container) bool {
	text := podspec.CommandLines(c)
	return serverCommand.MatchString(text) || serverImage.MatchString(c.Image) && slices.Contains([]string{"", "server"}, text)
}
