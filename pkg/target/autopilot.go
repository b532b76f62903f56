package target

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	autopilotConfiguration = "sys/storage/raft/autopilot/configuration"
	// lowestMinQuorum is the lowest min_quorum that Vault accepts together with cleanup_dead_servers.
	lowestMinQuorum = 3
	// rejoinAllowance is the time allowed for a pod to restart, be unsealed and contact the leader.
	rejoinAllowance = 2 * time.Minute
)

// ErrPeerRemoval means that a pod could be away for so long that autopilot removes it. Such a pod cannot rejoin with
// its data.
var ErrPeerRemoval = errors.New("autopilot could permanently remove a pod from the Raft cluster")

// CheckPeerRemoval returns [ErrPeerRemoval] if autopilot could remove a pod that a fault keeps away for absence, and that
// then restarts. It returns [ErrNoPrivilege] if no token may read autopilot's configuration.
func (t *Target) CheckPeerRemoval(ctx context.Context, traits Traits, absence time.Duration) error {
	if !traits.Raft() || traits.Standalone || t.Replicas <= lowestMinQuorum {
		return nil
	}
	var secret *api.Secret
	final := func(err error) bool { return errors.Is(err, ErrNoPrivilege) || isCertificateError(err) }
	election := kube.Retry{Interval: time.Second, Timeout: 20 * time.Second, Permanent: final}
	err := election.Do(ctx, func(ctx context.Context) (err error) {
		secret, err = t.ReadPrivileged(ctx, autopilotConfiguration)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot verify that autopilot keeps an absent pod in the Raft cluster: %w", err)
	}
	return checkDeadServerCleanup(secret, t.Replicas, absence+rejoinAllowance)
}

func checkDeadServerCleanup(secret *api.Secret, servers int, absence time.Duration) error {
	var config struct {
		Cleanup   bool   `json:"cleanup_dead_servers"`
		Threshold string `json:"dead_server_last_contact_threshold"`
		MinQuorum int    `json:"min_quorum"`
	}
	encoded, err := json.Marshal(secret.Data)
	if err == nil {
		err = json.Unmarshal(encoded, &config)
	}
	if err != nil {
		return fmt.Errorf("parsing %s: %w", autopilotConfiguration, err)
	}
	if !config.Cleanup || servers <= config.MinQuorum {
		return nil
	}
	threshold, err := time.ParseDuration(config.Threshold)
	if err != nil {
		return fmt.Errorf("parsing dead_server_last_contact_threshold of %s: %w", autopilotConfiguration, err)
	}
	if threshold > absence {
		return nil
	}
	return fmt.Errorf("%w: cleanup_dead_servers removes a server after %s, and the pod can be away for %s; raise "+
		"-dead-server-last-contact-threshold or set -min-quorum=%d with `vault operator raft autopilot set-config`",
		ErrPeerRemoval, threshold, absence.Round(time.Second), servers)
}
