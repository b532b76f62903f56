package target

import "testing"

func TestClusterPort(t *testing.T) {
	for config, want := range map[string]int{
		"": 8201,
		`listener "tcp" { address = "[::]:8200" }`:                                                                           8201,
		`listener "tcp" { cluster_address = "0.0.0.0:9201" }`:                                                                9201,
		`listener "tcp" { address = "[::]:8443" }`:                                                                           8444,
		`listener "tcp" { address = "[::]:8443", cluster_address = "[::]:8201" }`:                                            8201,
		`listener "tcp" { address = "[::]:8443" } listener "tcp" { address = "127.0.0.1:8200", cluster_address = "[::]:1" }`: 8444,
		`listener "unix" { address = "/run/vault.sock", cluster_address = "[::]:1" }`:                                        8201,
	} {
		var s settings
		if err := s.read("vault.hcl", config); err != nil {
			t.Errorf("%s: %v", config, err)
			continue
		}
		vault := &Target{clusterPorts: s.clusterPorts()}
		if ports := s.ports(); len(ports) > 0 {
			vault.listens = ports[0]
		}
		if got := vault.ClusterPort([]RaftServer{{ID: "v-0"}}); got != want {
			t.Errorf("%s: the cluster port is %d, want %d", config, got, want)
		}
	}
	if got := (&Target{}).ClusterPort([]RaftServer{{ID: "v-0", Address: "v-0.v-internal:9201"}}); got != 9201 {
		t.Errorf("the cluster port from the Raft servers is %d, want 9201", got)
	}
}
