package vault

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

// Version returns Vault's version. It is empty if the listener redacts it.
func (c *Client) Version(ctx context.Context) (string, error) {
	s, err := delay.Within(ctx, callTimeout, c.api.Sys().SealStatusWithContext)
	if err != nil {
		return "", fmt.Errorf("reading Vault's version: %w", err)
	}
	return s.Version, nil
}
