package standby

import (
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
)

func TestConnected(t *testing.T) {
	yes, no := true, false
	for name, c := range map[string]struct {
		health api.HealthResponse
		leader string
		want   string // "" means connected
	}{
		"connected":               {api.HealthResponse{Standby: true, HAConnectionHealthy: &yes, RemovedFromCluster: &no}, "https://10.0.0.1:8200", ""},
		"an older Vault":          {api.HealthResponse{Standby: true}, "https://10.0.0.1:8200", ""},
		"an older Vault, lost":    {api.HealthResponse{Standby: true}, "", "reports no active pod"},
		"lost":                    {api.HealthResponse{Standby: true, HAConnectionHealthy: &no, LastRequestForwardingHeartbeatMillis: 42_000}, "https://10.0.0.1:8200", "last heartbeat 42s ago"},
		"lost from the beginning": {api.HealthResponse{Standby: true, HAConnectionHealthy: &no}, "", "ha_connection_healthy=false): requests"},
		"removed":                 {api.HealthResponse{Standby: true, HAConnectionHealthy: &no, RemovedFromCluster: &yes}, "", "was removed from the Raft cluster"},
	} {
		err := connected("vault-1", &c.health, &api.LeaderResponse{HAEnabled: true, LeaderAddress: c.leader})
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "vault-1")) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
