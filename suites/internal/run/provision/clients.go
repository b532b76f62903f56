package provision

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// clientsOf returns the options with which clients connect to the target.
func clientsOf(ctx context.Context, t *target.Target) (probe.Options, error) {
	ca := t.CA
	if len(ca) == 0 {
		ca = t.PublicCA
	}
	if len(ca) == 0 && !t.Plaintext {
		return probe.Options{}, errors.New("the test load cannot verify Vault's certificate because its CA is unknown: " +
			"set tls.caFile in a target file to the CA certificate")
	}
	pods, err := t.Pods(ctx)
	if err != nil {
		return probe.Options{}, err
	}
	clients := probe.Options{Address: t.ServiceAddress(), ServerName: t.ServerName, CA: ca, Mount: Name, Pods: map[string]string{}, PodPort: t.Port()}
	if clients.Placement, err = t.HelperPlacement(ctx); err != nil {
		return probe.Options{}, err
	}
	clients.Namespace = clients.Placement.Namespace
	for _, p := range pods {
		clients.Pods[p.Name] = p.Status.PodIP
		clients.Avoid = append(clients.Avoid, p.Spec.NodeName)
	}
	if t.Plaintext {
		traits, err := t.Traits(ctx)
		if err != nil {
			return probe.Options{}, err
		}
		joinMesh(&clients, t, traits.Mesh, pods)
	}
	return clients, nil
}

// Mix returns the load's operations per second. Most are on registers, which time the outages. Each other kind has
// the lowest rate that shows a fault's effect, because one token or lease costs Vault as much as many register writes.
func (p *Access) Mix(registers float64) probe.Mix {
	mix := probe.Mix{Registers: registers, Journals: 2, Tokens: 0.5}
	if p.Engines.Transit != "" {
		mix.Transit = 1
	}
	if p.Engines.SSH != "" {
		mix.Leases = 0.5
	}
	return mix
}

// Watch watches the target's labels and endpoints, and notifies the prober of new pods.
func (p *Access) Watch(ctx context.Context, prober *probe.Prober, log *timeline.Log) (*probe.Watcher, error) {
	watch, err := probe.Watch(ctx, p.target.Client, probe.WatchOptions{
		Namespace: p.target.Namespace, Selector: p.target.Selector.String() + ",!" + target.RunLabel,
		ActiveLabel: p.target.ActiveLabel, Services: []string{p.target.ActiveService}, Log: log, OnPods: prober.SetPods,
	})
	if err != nil {
		return nil, fmt.Errorf("starting to watch labels and endpoints: %w", err)
	}
	return watch, nil
}

// istioRevision selects the control plane that injects the proxy, where there are several.
const istioRevision = "istio.io/rev"

// joinMesh makes the prober a client in Vault's service mesh, which may reject every other client. The prober
// runs in Vault's namespace, because that is known to admit the mesh's proxy. An empty mesh changes nothing.
func joinMesh(o *probe.Options, t *target.Target, mesh string, vault []corev1.Pod) {
	if mesh == "" {
		return
	}
	o.Namespace = t.Namespace
	if t.HeadlessService != "" && t.StatefulSet != "" {
		o.PodDomain = t.HeadlessService + "." + t.Namespace + ".svc"
	}
	switch mesh {
	case "istio":
		i := slices.IndexFunc(vault, func(p corev1.Pod) bool {
			return slices.ContainsFunc(slices.Concat(p.Spec.InitContainers, p.Spec.Containers),
				func(c corev1.Container) bool { return c.Name == "istio-proxy" })
		})
		if i < 0 {
			return // ambient mode, which the namespace's label turns on for the prober too
		}
		o.Labels = map[string]string{"sidecar.istio.io/inject": "true"}
		if revision := vault[i].Labels[istioRevision]; revision != "" {
			o.Labels[istioRevision] = revision
		}
	case "linkerd":
		o.Annotations = map[string]string{"linkerd.io/inject": "enabled"}
	case "kuma":
		o.Labels = map[string]string{"kuma.io/sidecar-injection": "enabled"}
	case "consul":
		o.Annotations = map[string]string{"consul.hashicorp.com/connect-inject": "true"}
	}
}
