package main

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/handover"
)

// stopPoll is the interval at which the sidecar checks whether Vault's preStop hook has begun.
const stopPoll = 100 * time.Millisecond

// awaitHandover is the preStop subcommand. It accepts the sidecar's flags and environment, and reads no mounted file. The
// kubelet reports its error as an event.
func awaitHandover(ctx context.Context, args []string) error {
	c, err := parse(args, os.LookupEnv)
	if err != nil {
		return err
	}
	if !c.control.SupervisorRuns() || c.control.State().Process.AwaitsStart {
		return nil // Vault has exited or has not started
	}
	ended := c.control.AwaitHandover(ctx)
	failure := c.control.State().HandoverError
	if ended && failure != "" {
		return errors.New(failure)
	}
	return nil
}

// handOverAtStop transfers leadership each time that Vault's preStop hook runs, until ctx is done.
func (p *process) handOverAtStop(ctx context.Context) {
	for ; ctx.Err() == nil; delay.Sleep(ctx, stopPoll) {
		if !p.c.control.InProgress() {
			continue
		}
		result, err := p.handOver(ctx)
		if ctx.Err() != nil {
			return // after a re-exec, the next process continues
		}
		outcome := control.HandoverDone
		if errors.Is(err, handover.ErrStuck) {
			outcome = control.HandoverStuck
		}
		if err == nil {
			p.log.Info("leadership handover before shutdown", "pod", p.c.pod, "result", result)
		} else {
			p.log.Error("leadership handover before shutdown failed; Vault gives up leadership as it stops, which can take "+
				"a few seconds", "pod", p.c.pod, "error", err.Error())
		}
		err = p.c.control.SetHandover(outcome, err)
		if err != nil {
			p.log.Warn("cannot release the preStop hooks", "pod", p.c.pod, "error", err.Error())
		}
	}
}

func (p *process) handOver(ctx context.Context) (result string, err error) {
	err = p.c.control.SetHandover(control.HandoverBegun, nil)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, handover.Budget+handover.Settle)
	defer cancel()
	own, ring := p.sidecar.Vault, p.sidecar.Ring
	h := handover.Handover{
		Vault: own, Secret: ring.Handover(), Settle: handover.Settle, LongestRequest: own.LongestRequest,
		Token: func(ctx context.Context) ([]byte, error) { return ring.Get(ctx, ring.Handover()) },
	}
	return h.Run(ctx)
}
