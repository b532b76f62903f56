package sidecar

import (
	"context"
	"fmt"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
)

// sealMethod contains what differs between a Shamir seal and auto-unseal.
type sealMethod interface {
	// observe adds the method's facts, before Vault is polled.
	observe()
	// initialize calls sys/init.
	initialize(ctx context.Context) (*vault.Keys, error)
	// save runs before the keys in memory are written to the key store.
	save(ctx context.Context) error
	// unseal does what a sealed Vault needs, and unsealed is called whenever Vault reports that it is unsealed.
	unseal(ctx context.Context) error
	unsealed()
	// do performs a step that only this method has.
	do(ctx context.Context, step machine.Step) error
}

func unknownStep(step machine.Step) error {
	return fmt.Errorf("the state machine requested unknown step %q", step)
}
