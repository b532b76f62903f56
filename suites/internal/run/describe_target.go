package run

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// requestedTarget returns what is known about the target before discovery. This identifies the target of a run that finds
// no Vault, so that its result replaces the previous one.
func requestedTarget(o conformance.Options, config *rest.Config) report.Target {
	about := report.Target{Cluster: o.ClusterName, Namespace: o.Namespace}
	if config != nil {
		about.Cluster = cmp.Or(about.Cluster, config.Host)
	}
	if file, err := target.LoadFile(o.TargetFile); err == nil {
		about.Namespace = cmp.Or(about.Namespace, file.Namespace)
	}
	if about.Namespace == "" && cmp.Or(o.Pushgateway, o.MetricsFile) != "" {
		about.Namespace = lastNamespace(o.Artifacts, about.Cluster)
	}
	return about
}

// lastNamespace returns the namespace in which the latest jobs found the Vault of a cluster, or "".
func lastNamespace(artifacts, cluster string) string {
	for _, link := range []string{"latest", report.LatestDrill, report.LatestUpgrade} {
		r, err := report.Load(filepath.Join(artifacts, link))
		if err == nil && r.Target.Cluster == cluster && r.Target.Namespace != "" {
			return r.Target.Namespace
		}
	}
	return ""
}

// describe collects the report's description of the target.
func describe(ctx context.Context, t *target.Target) (report.Target, error) {
	about := report.Target{Cluster: t.ClusterName, Namespace: t.Namespace, KubernetesVersion: t.Kubernetes.GitVersion}
	versions, err := t.Versions(ctx)
	if err != nil {
		return about, err
	}
	about.VaultVersion, about.Images = versions.Vault, versions.Images
	about.Found, about.Unseen = t.Found(), t.Unseen()
	pods, err := t.Pods(ctx)
	if err != nil {
		return about, err
	}
	nodes, err := t.Nodes(ctx)
	about.VaultBuild = vaultBuild(pods, t.Container, nodes)
	if err != nil {
		return about, err
	}
	for _, n := range nodes {
		about.Nodes = append(about.Nodes, report.Node{Name: n.Name, Role: roleOf(n.Labels), Zone: n.Labels[target.ZoneLabel]})
	}
	return about, nil
}

// vaultBuild describes the builds that the Vault pods run, using the node annotations of the kind cluster or else the
// image names.
func vaultBuild(pods []corev1.Pod, container string, nodes []corev1.Node) string {
	var builds []string
	for _, pod := range pods {
		for _, c := range pod.Spec.Containers {
			if c.Name == container {
				builds = append(builds, buildOf(c.Image, nodes))
			}
		}
	}
	slices.Sort(builds)
	return strings.Join(slices.Compact(builds), " and ")
}

// buildOf describes one image of Vault.
func buildOf(image string, nodes []corev1.Node) string {
	if version, official := strings.CutPrefix(strings.TrimPrefix(image, "docker.io/"), "hashicorp/vault:"); official {
		for _, node := range nodes {
			if build := node.Annotations[deploy.VaultBuildAnnotation+version]; build != "" {
				return build
			}
		}
	}
	return "image " + image
}

// roleOf derives a one-word role from a node's labels.
func roleOf(labels map[string]string) string {
	if role := cmp.Or(labels["dedicated"], labels["vaultproof.dev/role"]); role != "" {
		return role
	}
	for label := range labels {
		if role, ok := strings.CutPrefix(label, "node-role.kubernetes.io/"); ok && role != "" {
			return role
		}
	}
	return "worker"
}

// TraitsOf detects the traits of a target, including its ingress. Target.Traits finds only the Ingresses in Vault's
// namespace; TraitsOf also searches other namespaces, gateways and Routes.
func TraitsOf(ctx context.Context, t *target.Target) (target.Traits, error) {
	traits, err := t.Traits(ctx)
	if err != nil || traits.Entrance {
		return traits, err
	}
	routes, err := ingress.To(ctx, t)
	return withIngress(traits, routes, err), nil
}

// withIngress adds the result of the ingress discovery to traits.
func withIngress(traits target.Traits, routes ingress.Ways, err error) target.Traits {
	// The maps are shared with other callers.
	traits.How, traits.Unknown = maps.Clone(traits.How), maps.Clone(traits.Unknown)
	delete(traits.Unknown, target.TraitEntrance)
	switch {
	case err != nil:
		traits.Unknown[target.TraitEntrance] = bounded.Sentence(err)
	case len(routes.Doors) > 0:
		traits.Entrance = true
		traits.How[target.TraitEntrance] = fmt.Sprintf("%s for %q", routes.Doors[0].Object, routes.Doors[0].Host)
	case len(routes.Unnamed) > 0:
		traits.Unknown[target.TraitEntrance] = strings.Join(routes.Unnamed, "; ") + ": set ingress to its public host name in the target file"
	case len(routes.Hidden) > 0:
		traits.Unknown[target.TraitEntrance] = "an ingress may exist that the kubeconfig user lacks permission to read: " +
			strings.Join(routes.Hidden, "; ")
	default:
		traits.How[target.TraitEntrance] = "no Ingress, TLSRoute, HTTPRoute or Route points to Vault's Services, " +
			"nor does any Traefik, Istio, Contour or NGINX resource"
	}
	return traits
}
