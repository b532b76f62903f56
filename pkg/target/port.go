package target

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// VaultPort is the default port of the Vault API. [Target.Port] returns the port of a specific target.
const VaultPort = 8200

// declaredPort is a candidate port of the Vault API, with its source.
type declaredPort struct {
	port int
	how  string
	host string // the only address on which it listens; empty for all addresses or loopback
}

// Port returns the port of the Vault API in the pods.
func (t *Target) Port() int { return cmp.Or(t.listens.port, VaultPort) }

// portsOf returns the candidate ports of the Vault API, most likely first. A port from the target file is the only
// candidate. Otherwise the ports in the configuration precede those in the container spec.
func portsOf(explicit int, s settings, spec corev1.PodSpec, container string) []declaredPort {
	if explicit != 0 {
		only := declaredPort{port: explicit, how: "the target file"}
		if at := slices.IndexFunc(s.ports(), func(p declaredPort) bool { return p.port == explicit }); at >= 0 {
			only.host = s.ports()[at].host
		}
		return []declaredPort{only}
	}
	all := s.ports()
	for _, name := range []string{"VAULT_ADDR", "BAO_ADDR"} {
		all = append(all, declaredPort{
			port: portIn(podspec.LiteralVariable(kube.Container(spec, container), name)), how: "variable " + name + " of the pods",
		})
	}
	for _, p := range kube.Container(spec, container).Ports {
		if slices.Contains(apiPorts, p.Name) {
			all = append(all, declaredPort{port: int(p.ContainerPort), how: "port " + p.Name + " of the pods"})
		}
	}
	all = append(all, declaredPort{port: VaultPort, how: "Vault's default"})
	var distinct []declaredPort
	for _, one := range all {
		if one.port != 0 && !slices.ContainsFunc(distinct, func(d declaredPort) bool { return d.port == one.port }) {
			distinct = append(distinct, one)
		}
	}
	return distinct
}

// ClusterPort returns the port for Raft and request forwarding: the one in Vault's configuration, otherwise the one
// in the addresses of the Raft servers, otherwise the API port plus one.
func (t *Target) ClusterPort(servers []RaftServer) int {
	if port := t.clusterPorts[t.Port()]; port != 0 {
		return port
	}
	for _, s := range servers {
		if port := portIn(s.Address); port != 0 {
			return port
		}
	}
	return t.Port() + 1
}

// clusterPorts maps the API port of each listener with a cluster_address to its cluster port.
func (s settings) clusterPorts() map[int]int {
	ports := map[int]int{}
	for _, l := range vaulthcl.TCPListeners(s.Listeners) {
		if l.Has("cluster_address") {
			ports[l.Port] = l.ClusterPort
		}
	}
	return ports
}
