package target

import "fmt"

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
	for _, l := range s.listeners {
		if l.kind != "tcp" || l.values["cluster_address"] == nil {
			continue
		}
		api := VaultPort
		if address, set := l.values["address"]; set {
			api = portIn(fmt.Sprint(address))
		}
		ports[api] = portIn(fmt.Sprint(l.values["cluster_address"]))
	}
	return ports
}
