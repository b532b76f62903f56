package main

import (
	"context"
	"log/slog"
	"os"

	"github.com/vaultproof/vaultproof/bootstrap/internal/rotate"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// rotateKeys is the subcommand rotate. It accepts the sidecar's flags and environment.
func rotateKeys(ctx context.Context, args []string, log *slog.Logger) error {
	c, err := parse(args, os.LookupEnv)
	if err != nil {
		return err
	}
	p, err := c.connect(ctx, status.NewBoard(c.pod), nil, log)
	if err != nil {
		return err
	}
	defer p.close()
	o := p.sidecar
	rotation := rotate.Rotation{Vault: o.Vault, Peers: o.Peers, Ring: o.Ring, Threshold: o.Threshold, Log: log,
		Lock: p.rotation, User: o.Claim.User(), Store: p.store, Provisioner: o.Provisioner, Taker: p.taker,
		Control: c.control, KMS: p.keyCheck.KMS, Verify: p.keyCheck.Verify}
	return rotation.Run(ctx)
}
