package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// lastUnseal is how long the end of a run waits for pods that are still starting.
const lastUnseal = 90 * time.Second

// unsealsItself reports whether the run unseals restarted pods. It does not compete with an unsealer that the Vault has:
// that would hide whether it works.
func (pl *planner) unsealsItself() bool {
	return pl.opts.Unseal && pl.traits.Unsealing != target.UnsealDeclared
}

// arrangeUnsealing decides what the run relies on to unseal restarted pods, and starts unsealing if that is the run itself.
func (ch *changes) arrangeUnsealing(ctx context.Context) error {
	if !ch.plan.unsealsItself() {
		if ch.plan.opts.Unseal {
			ch.results.remark("--unseal had no effect, because " + ch.plan.traits.Unsealer + " unseals restarted pods.")
		}
		if ch.plan.traits.Unsealing == target.UnsealInferred {
			ch.vault.target.RelyOn(ch.plan.traits.Unsealer)
		}
		return nil
	}
	if ch.plan.traits.Replicas == 1 && !ch.plan.permits(restartedOnlyPod) {
		return nil // nothing is restarted, so no root token has to verify the keys
	}
	keys, err := ch.vault.target.KeyHolder()
	if err == nil {
		err = keys.Prepare(ctx)
	}
	if err == nil && withoutStandby(ch.plan.traits) != "" {
		// There is no standby to try the keys on, and wrong ones would leave the only pod sealed.
		err = ch.vault.target.BreakGlass(ctx, func(context.Context, *api.Client) error { return nil })
		if err != nil {
			err = fmt.Errorf("the keys in the keys file could not be verified with sys/generate-root, so the only pod is not restarted: %w", err)
		}
	}
	if err != nil {
		return fmt.Errorf("--unseal: %w", err)
	}
	file := ch.plan.opts.TargetFile
	if file != "" {
		file, err = filepath.Abs(file)
	}
	if err != nil {
		return fmt.Errorf("--unseal: %w", err)
	}
	restarts, err := ch.vault.Faults.NewUnsealer(ctx, ch.vault.target, keys, file)
	if err != nil {
		return fmt.Errorf("--unseal: %w", err)
	}
	ch.vault.target.RelyOn("this run (--unseal)")
	running, stop := context.WithCancel(context.WithoutCancel(ctx)) // an interrupt must not leave a pod sealed
	var unsealer sync.WaitGroup
	unsealer.Go(func() { keys.Run(running) })
	ch.stopUnsealing = func(ctx context.Context) {
		stop()
		unsealer.Wait()
		ctx, cancel := context.WithTimeout(ctx, lastUnseal)
		defer cancel()
		kept, err := owned.Split(keys.Finish(ctx))
		ch.results.remarkKept(kept)
		ch.recorder.recordOwnUnseals(keys.Count())
		if err == nil || errors.Is(err, target.ErrKeysRejected) { // `recover` could do no better
			err = errors.Join(err, restarts.Done())
		}
		if err != nil {
			slog.Error("pods may still be sealed: run `vaultproof recover`, or unseal them manually", "reason", err.Error())
			ch.results.remark("Pods may still be sealed after this run: " + err.Error())
		}
	}
	return nil
}

// recordOwnUnseals limits the verdict if the run has entered the keys, which a run that restarts nothing never does.
func (rec *recorder) recordOwnUnseals(count int) {
	if count == 0 {
		return
	}
	rec.note(timeline.Unverifiable, string(report.Reunseal), "this run unsealed the pods itself")
	rec.results.condition("This run unsealed restarted pods itself, with the keys in the keys file (--unseal). " +
		"Without it, the outages last until an operator or an unsealer enters the keys.")
}
