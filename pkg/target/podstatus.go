package target

import (
	"context"
	"fmt"

	"github.com/hashicorp/vault/api"
)

// hostnameHeader carries the pod name in responses, if Vault is configured to send it.
const hostnameHeader = "X-Vault-Hostname"

// podResponse holds the status that one pod reports.
type podResponse struct {
	pod    string
	health health
	seal   api.SealStatusResponse
	leader *api.LeaderResponse // nil if the pod is sealed
	named  bool                // the response includes hostnameHeader
}

// health holds the fields of sys/health that identify the kind of Vault.
type health struct {
	Version string `json:"version"`
	Sealed  bool   `json:"sealed"`
	// Enterprise is a field of Vault since 1.17. OpenBao has none.
	Enterprise         *bool  `json:"enterprise"`
	PerformanceStandby bool   `json:"performance_standby"`
	PerformanceMode    string `json:"replication_performance_mode"`
}

// healthCodes make sys/health return a success status in every state.
var healthCodes = map[string][]string{
	"uninitcode": {"299"}, "sealedcode": {"299"}, "standbycode": {"299"}, "drsecondarycode": {"299"},
	"performancestandbycode": {"299"}, "removedcode": {"299"}, "haunhealthycode": {"299"},
}

// queryStatus queries the status of a pod, over one connection and without a token.
func (t *Target) queryStatus(ctx context.Context, pod string) (a podResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, stateTimeout)
	defer cancel()
	client, closeClient, err := t.Pod(ctx, pod)
	if err != nil {
		return a, err
	}
	defer closeClient()
	a.pod = pod
	response, err := client.Logical().ReadRawWithDataWithContext(ctx, "sys/health", healthCodes)
	if err != nil {
		return a, fmt.Errorf("querying %s for sys/health: %w", pod, err)
	}
	defer response.Body.Close()
	if err := response.DecodeJSON(&a.health); err != nil {
		return a, fmt.Errorf("reading sys/health of %s: %w", pod, err)
	}
	a.named = response.Header.Get(hostnameHeader) != ""
	seal, err := client.Sys().SealStatusWithContext(ctx)
	if err != nil {
		return a, fmt.Errorf("querying %s for sys/seal-status: %w", pod, err)
	}
	a.seal = *seal
	if a.health.Sealed {
		return a, nil // sys/leader returns 503 on a sealed pod
	}
	a.leader, err = client.Sys().LeaderWithContext(ctx)
	if err != nil {
		return a, fmt.Errorf("querying %s for sys/leader: %w", pod, err)
	}
	return a, nil
}

// active reports whether the pod serves writes itself.
func (a podResponse) active() bool { return a.leader != nil && isActive(a.leader) }

// isActive reports whether a pod is active: it holds the HA lock, or high availability is disabled.
func isActive(leader *api.LeaderResponse) bool { return leader.IsSelf || !leader.HAEnabled }
