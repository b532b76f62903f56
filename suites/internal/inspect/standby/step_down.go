package standby

import (
	"context"
	"fmt"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// StepDown calls sys/step-down on the active pod with the sidecar's handover token, or else with an admin token.
func StepDown(ctx context.Context, t *target.Target, active string) error {
	token, err := t.Secret(ctx, target.HandoverTokenSecret)
	if err != nil {
		return t.WithRoot(ctx, func(ctx context.Context, admin *api.Client) error {
			if err := target.Grants(ctx, admin, "sys/step-down", "update", "sudo"); err != nil {
				return err
			}
			return admin.Sys().StepDownWithContext(ctx)
		})
	}
	defer clear(token)
	client, done, err := t.Pod(ctx, active)
	if err != nil {
		return err
	}
	defer done()
	client.SetToken(string(token))
	if err := client.Sys().StepDownWithContext(ctx); err != nil {
		return fmt.Errorf("calling sys/step-down on pod %s: %w", active, err)
	}
	return nil
}
