package provision

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/target"
)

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
