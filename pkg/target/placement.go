package target

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	enforceLabel  = "pod-security.kubernetes.io/enforce"
	sccAnnotation = "openshift.io/scc"
	// ambientLabel makes Istio redirect the traffic of a namespace's pods without a sidecar proxy.
	ambientLabel = "istio.io/dataplane-mode"
)

// meshes maps the name of an injected proxy container to its service mesh.
var meshes = map[string]string{"istio-proxy": "istio", "linkerd-proxy": "linkerd", "kuma-sidecar": "kuma", "consul-dataplane": "consul"}

// detectPlacement determines the replicas, zones, IP families, service mesh and pod security of the pods.
func (t *Target) detectPlacement(to *Traits, e evidence) {
	to.Replicas = t.Replicas
	to.Deployment = t.Deployment != ""
	to.setSource(traitReplicas, "%s", t.Workload())
	if e.nodesErr != nil {
		to.setUnknown(TraitZones, e.nodesErr.Error())
	} else {
		zones := zonesFor(e.template.Spec, e.pods, e.nodes)
		to.Zones = len(zones)
		to.setSource(TraitZones, "label %s of the nodes for Vault's pods: %s", ZoneLabel, strings.Join(zones, ", "))
	}
	to.IPFamilies = families(e.pods)
	if len(to.IPFamilies) == 0 {
		to.setUnknown(traitIPFamilies, "no Vault pod has an address")
	}
	detectPartitions(to, e)
	for _, p := range e.pods {
		for _, c := range containersOf(p.Spec) {
			if mesh := meshes[c.Name]; mesh != "" {
				to.Mesh = mesh
				to.setSource(traitMesh, "container %s of %s", c.Name, p.Name)
			}
		}
		if scc := p.Annotations[sccAnnotation]; scc != "" {
			to.SCC = scc
			to.setSource(traitPodSecurity, "annotation %s of %s", sccAnnotation, p.Name)
		}
	}
	if to.Mesh == "" && e.namespace[ambientLabel] == "ambient" {
		to.Mesh = "istio"
		to.setSource(traitMesh, "label %s of namespace %s", ambientLabel, t.Namespace)
	}
	to.PodSecurity = e.namespace[enforceLabel]
	switch {
	case to.SCC != "":
	case e.namespace == nil:
		to.setUnknown(traitPodSecurity, "cannot read the labels of namespace "+t.Namespace)
	default:
		to.setSource(traitPodSecurity, "label %s of namespace %s", enforceLabel, t.Namespace)
	}
}

// families returns the IP families of the pods' addresses.
func families(pods []corev1.Pod) (all []string) {
	for _, p := range pods {
		for _, ip := range p.Status.PodIPs {
			switch address, _ := netip.ParseAddr(ip.IP); {
			case address.Is4():
				all = append(all, "IPv4")
			case address.Is6():
				all = append(all, "IPv6")
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// zonesFor returns the zones of the nodes that run a Vault pod or could run one. If all pods run in one zone although
// others are available, that is a finding, not a trait.
func zonesFor(spec corev1.PodSpec, pods []corev1.Pod, nodes []corev1.Node) []string {
	var zones []string
	for i := range nodes {
		zone := nodes[i].Labels[ZoneLabel]
		has := slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Spec.NodeName == nodes[i].Name })
		if zone != "" && !slices.Contains(zones, zone) && (has || kube.TakesPods(&nodes[i], spec)) {
			zones = append(zones, zone)
		}
	}
	slices.Sort(zones)
	return zones
}

// detectPartitions determines whether the pods can be partitioned from each other. Chaos Mesh requires a pod to have
// its own network namespace, and supports only IPv4.
func detectPartitions(to *Traits, e evidence) {
	switch {
	case e.template.Spec.HostNetwork:
		to.NoPartition = "its pods use hostNetwork, so a partition would cut off their nodes and everything that runs on them"
	case slices.Contains(to.IPFamilies, "IPv6"):
		to.NoPartition = "its pods have IPv6 addresses, and Chaos Mesh can only partition IPv4"
	}
	to.setSource(TraitPartitions, "%s", cmp.Or(to.NoPartition, "its pods have their own network namespaces and IPv4 addresses"))
}
