package installer

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// templates has the path of the pod spec in each kind of workload.
var templates = map[string][]string{
	"StatefulSet": {"spec", "template", "spec"}, "Deployment": {"spec", "template", "spec"}, "DaemonSet": {"spec", "template", "spec"},
	"CronJob": {"spec", "jobTemplate", "spec", "template", "spec"},
}

// podsOf returns the pod specs of the workloads, with Vault's servers first.
func podsOf(objects kube.Objects) (pods []corev1.PodSpec, err error) {
	for _, kind := range []string{"StatefulSet", "CronJob", "Deployment", "DaemonSet"} {
		for _, object := range objects {
			if object.GetKind() != kind {
				continue
			}
			content, _, err := unstructured.NestedMap(object.Object, templates[kind]...)
			if err != nil {
				return nil, fmt.Errorf("reading the pods of %s: %w", kube.String(object), err)
			}
			var pod corev1.PodSpec
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(content, &pod); err != nil {
				return nil, fmt.Errorf("reading the pods of %s: %w", kube.String(object), err)
			}
			pods = append(pods, pod)
		}
	}
	return pods, nil
}

// shells execute their arguments, so they are not run with --help.
var shells = []string{"sh", "bash", "ash"}

// programs returns, for each image, the binary to run with --help so that the container exits immediately. The
// command is nil if only the image's entrypoint is known.
func programs(pods []corev1.PodSpec) map[string][]string {
	all := map[string][]string{}
	for _, pod := range pods {
		for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
			if len(c.Command) > 0 && !slices.Contains(shells, path.Base(c.Command[0])) && path.Dir(c.Command[0]) != "/drill" {
				all[c.Image] = c.Command[:1]
			} else if _, known := all[c.Image]; !known {
				all[c.Image] = nil
			}
		}
	}
	return all
}

// pods returns the pod specs of all components, with Vault's servers first.
func (d Deployment) pods(ctx context.Context, config *rest.Config, client kubernetes.Interface) ([]corev1.PodSpec, error) {
	objects, err := stack.RenderFor(ctx, client, d.Stack)
	if err != nil {
		return nil, err
	}
	if d.Ingress != nil {
		more, err := traefik.Render(*d.Ingress)
		if err != nil {
			return nil, err
		}
		objects = append(objects, more...)
	}
	if d.Chaos != nil {
		changes, err := chaosmesh.Changes(ctx, config, *d.Chaos)
		if err != nil {
			return nil, fmt.Errorf("listing the images of Chaos Mesh: %w", err)
		}
		for _, change := range changes {
			objects = append(objects, change.Object)
		}
	}
	return podsOf(objects)
}

// NewImages reports whether the changes add a workload or change an image.
func NewImages(changes kube.Changes) bool {
	return slices.ContainsFunc(changes, func(c kube.Change) bool {
		return c.Action == kube.Create && templates[c.Object.GetKind()] != nil ||
			slices.ContainsFunc(c.Fields, func(f kube.Field) bool { return strings.HasSuffix(f.Path, ".image") })
	})
}
