package main

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/handover"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

// handOver is the preStop subcommand. It accepts the sidecar's flags and environment, and logs one line to out. The
// kubelet reports its error as an event. It always signals completion to Vault's hook, so that it cannot block shutdown.
func handOver(ctx context.Context, args []string, out io.Writer) (err error) {
	c, err := parse(args, os.LookupEnv)
	log := slog.New(slog.NewJSONHandler(out, &slog.HandlerOptions{Level: c.logLevel}))
	result := ""
	defer func() {
		outcome := control.HandoverDone
		if errors.Is(err, handover.ErrStuck) {
			outcome = control.HandoverStuck
		}
		err = errors.Join(err, c.control.SetHandover(outcome))
		if err != nil {
			log.Error("leadership handover before shutdown failed; Vault gives up leadership as it stops, which can take a few seconds", "pod", c.pod, "error", err.Error())
			return
		}
		log.Info("leadership handover before shutdown", "pod", c.pod, "result", result)
	}()
	if err != nil {
		return err
	}
	err = c.control.SetHandover(control.HandoverBegun)
	if err != nil {
		return err
	}
	own, err := c.Vault()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, handover.Budget+handover.Settle)
	defer cancel()
	secret := (&keys.Ring{Prefix: c.Prefix}).Handover()
	result, err = (&handover.Handover{Vault: own, Secret: secret, Stopping: c.control.Stopping, Settle: handover.Settle,
		LongestRequest: own.LongestRequest,
		// Only the active pod contacts the key store.
		Token: func(ctx context.Context) ([]byte, error) {
			store, err := c.Custody(ctx)
			if err != nil {
				return nil, err
			}
			defer store.Close()
			return (&keys.Ring{Store: store, Prefix: c.Prefix}).Get(ctx, secret)
		}}).Run(ctx)
	return err
}
