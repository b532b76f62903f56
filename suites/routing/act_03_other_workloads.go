package routing

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// declaredEndpoints finds in manifests what ACT-02 observes on a cluster: endpoints that are not this Vault's.
func declaredEndpoints(ctx context.Context, r *conformance.Case) error {
	t := r.Target
	services := conformance.Observe(t.Services(ctx))
	deployments := conformance.Observe(t.Client.AppsV1().Deployments(t.Namespace).List(ctx, metav1.ListOptions{})).Items
	sets := conformance.Observe(t.Client.AppsV1().StatefulSets(t.Namespace).List(ctx, metav1.ListOptions{})).Items
	var failures []error
	check := func(kind, name string, replicas *int32, template corev1.PodTemplateSpec, service string) {
		if kind+" "+name == t.Workload() || replicas != nil && *replicas == 0 {
			return
		}
		other := podspec.Pod{Namespace: t.Namespace, Spec: template.Spec}
		_ = other.Read(ctx, t.Client, podspec.ConfigMap, podspec.References(other.Spec, t.Namespace)) // manifests may lack them
		config, podLabels := mountedText(&other), labels.Set(template.Labels)
		if strings.Contains(config, "service_registration") {
			podLabels = labels.Merge(podLabels, labels.Set{t.ActiveLabel: "true"})
		}
		for _, s := range services {
			if !slices.Contains(t.ClientServices, s.Name) || !kube.ServiceSelects(&s, podLabels) || !receivesRequests(t, s, template.Spec) {
				continue
			}
			const text = "the selector of Service %s also matches the pods of %s %s, so some requests for Vault go to them"
			if service == "" || !mayShareCluster(ctx, r, service, config) {
				failures = append(failures, selectsOtherPods.Of(name).Errorf("Service "+s.Name, text, s.Name, kind, name))
			} else if service != t.HeadlessService {
				r.WarnOf(conformance.Cause{ID: selectsOtherPods.ID, Fix: selectsOtherPods.Fix},
					text+", which is harmful unless both form one cluster", s.Name, kind, name)
			}
		}
	}
	for _, d := range deployments {
		check("Deployment", d.Name, d.Spec.Replicas, d.Spec.Template, "")
	}
	for _, set := range sets {
		check("StatefulSet", set.Name, set.Spec.Replicas, set.Spec.Template, set.Spec.ServiceName)
	}
	return errors.Join(failures...)
}

// mayShareCluster reports whether another StatefulSet may be a part of this Vault, as with one for each zone. service
// is its headless Service, and config has its files.
func mayShareCluster(ctx context.Context, r *conformance.Case, service, config string) bool {
	own := mountedText(&conformance.Observe(nextstart.ReadManifests(ctx, r.Target)).Pod)
	joins := func(text, service string) bool {
		return strings.Contains(text, "auto_join") || regexp.MustCompile(`[./]`+regexp.QuoteMeta(service)+`[.:]`).MatchString(text)
	}
	isServer := vaulthcl.IsServerConfig(config)
	return service == r.Target.HeadlessService || isServer && (!r.Traits.DataInPods() || joins(own, service) || joins(config, r.Target.HeadlessService))
}

// mountedText returns the content of the files that the containers of a pod mount.
func mountedText(pod *podspec.Pod) string {
	var text strings.Builder
	for _, c := range pod.Spec.Containers {
		files, _ := pod.MountedFiles(c)
		for _, f := range files {
			text.WriteString(string(f.Data) + "\n")
		}
	}
	return text.String()
}
