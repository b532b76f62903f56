package target

import "github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"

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
