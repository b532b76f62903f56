package installer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/deploy/ingress/traefik"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// Lacks returns the unmet prerequisites of Apply, one sentence each. It only queries the API server, and returns an
// error if a query fails.
func (d Deployment) Lacks(ctx context.Context, config *rest.Config) ([]error, error) {
	all, err := stack.Lacks(ctx, config, d.Stack)
	if err != nil {
		return all, err
	}
	cluster, err := kube.New(config)
	if err != nil {
		return nil, err
	}
	client := cluster.Typed()
	if problem, err := d.sharesKeys(ctx, client); err != nil {
		return all, err
	} else if problem != nil {
		all = append(all, problem)
	}
	if d.Ingress == nil && d.Chaos == nil && !d.Monitoring {
		return all, nil
	}
	addOns, problems, err := d.addOns(ctx, config, client)
	if err != nil {
		return all, err
	}
	all = append(all, problems...)
	forbidden, err := kube.Forbidden(ctx, client, addOns)
	if err != nil {
		return all, err
	}
	for _, problem := range forbidden {
		if !slices.ContainsFunc(all, func(known error) bool { return known.Error() == problem.Error() }) {
			all = append(all, problem)
		}
	}
	foreign, err := cluster.Foreign(ctx, addOns)
	for _, problem := range foreign {
		all = append(all, fmt.Errorf("%w: remove that add-on from --with and use the existing installation", problem))
	}
	return all, err
}

// sharesKeys reports a problem if another Vault in this cluster uses the same key names, which would prevent this one
// from initializing. Users who cannot list other namespaces learn of it from the sidecar instead. A restored Vault
// or a copy has the same keys on purpose, and must not block an update of its original.
func (d Deployment) sharesKeys(ctx context.Context, client kubernetes.Interface) (problem, err error) {
	if d.Stack.ForRestore {
		return nil, nil
	}
	maps, err := client.CoreV1().ConfigMaps(metav1.NamespaceAll).List(ctx, metav1.ListOptions{LabelSelector: kube.ManagedByLabel + "=" + kube.ManagedBy})
	if apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the key store settings of other Vaults: %w", err)
	}
	own := d.Stack.Custody
	for _, other := range maps.Items {
		if other.Name != custodyMap || other.Data["endpoint"] != own.Endpoint || other.Data["project"] != own.Project ||
			other.Data["prefix"] != cmp.Or(own.Prefix, stack.DefaultPrefix) {
			continue
		}
		if other.Namespace == d.Stack.Namespace {
			return nil, nil
		}
		problem = fmt.Errorf("the Vault in namespace %s stores its keys under the same names (%s-…): choose a different "+
			"custody.prefix", other.Namespace, other.Data["prefix"])
	}
	return problem, nil
}

// addOns returns the objects of the add-ons and their unmet prerequisites.
func (d Deployment) addOns(ctx context.Context, config *rest.Config, client kubernetes.Interface) (objects kube.Objects, problems []error, err error) {
	if d.Ingress != nil {
		to, err := traefik.LeadsTo(ctx, client)
		if err != nil {
			return nil, nil, err
		}
		if to != "" && to != d.Stack.Namespace {
			problems = append(problems, fmt.Errorf("the ingress already routes to the Vault in namespace %s, and a cluster has only one: remove ingress from --with", to))
		}
		rendered, err := traefik.Render(*d.Ingress)
		if err != nil {
			return nil, nil, err
		}
		objects = append(objects, slices.DeleteFunc(rendered, func(o *unstructured.Unstructured) bool {
			return o.GroupVersionKind().Group == "gateway.networking.k8s.io" // omitted if the cluster lacks the Gateway API
		})...)
	}
	if d.Chaos != nil {
		changes, err := chaosmesh.Changes(ctx, config, *d.Chaos)
		if errors.Is(err, kube.ErrForeign) {
			problems = append(problems, err)
		} else if err != nil {
			return nil, nil, fmt.Errorf("checking whether Chaos Mesh can be installed: %w", err)
		}
		for _, change := range changes {
			objects = append(objects, change.Object)
		}
	}
	if !d.Monitoring {
		return objects, problems, nil
	}
	served, err := client.Discovery().ServerGroups()
	if err != nil {
		return nil, nil, fmt.Errorf("listing the API groups: %w", err)
	}
	for _, group := range served.Groups {
		if group.Name == "monitoring.coreos.com" {
			more, err := monitors(d.Stack.Namespace)
			return append(objects, more...), problems, err
		}
	}
	return objects, append(problems, errors.New("the cluster has no Prometheus operator (the API monitoring.coreos.com is missing): install it, or remove monitoring from --with and add deploy/monitoring/rules.yaml and scrape.yaml to your Prometheus")), nil
}
