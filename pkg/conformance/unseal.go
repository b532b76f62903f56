package conformance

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
func (s *session) unsealsItself() bool {
	return s.opts.Unseal && s.traits.Unsealing != target.UnsealDeclared
}

// arrangeUnsealing decides what the run relies on to unseal restarted pods, and starts unsealing if that is the run itself.
func (s *session) arrangeUnsealing(ctx context.Context) error {
	if !s.unsealsItself() {
		if s.opts.Unseal {
			s.remark("--unseal had no effect, because " + s.traits.Unsealer + " unseals restarted pods.")
		}
		if s.traits.Unsealing == target.UnsealInferred {
			s.target.RelyOn(s.traits.Unsealer)
		}
		return nil
	}
	if s.traits.Replicas == 1 && !s.permits(restartedOnlyPod) {
		return nil // nothing is restarted, so no root token has to verify the keys
	}
	keys, err := s.target.KeyHolder()
	if err == nil {
		err = keys.Prepare(ctx)
	}
	if err == nil && withoutStandby(s.traits) != "" {
		// There is no standby to try the keys on, and wrong ones would leave the only pod sealed.
		err = s.target.BreakGlass(ctx, func(context.Context, *api.Client) error { return nil })
		if err != nil {
			err = fmt.Errorf("the keys in sharesFile could not be verified with sys/generate-root, so the only pod is not restarted: %w", err)
		}
	}
	if err != nil {
		return fmt.Errorf("--unseal: %w", err)
	}
	file, err := filepath.Abs(s.opts.TargetFile)
	if err != nil {
		return fmt.Errorf("--unseal: %w", err)
	}
	restarts, err := s.faults.NewUnsealer(ctx, s.target, keys, file)
	if err != nil {
		return fmt.Errorf("--unseal: %w", err)
	}
	s.target.RelyOn("this run (--unseal)")
	running, stop := context.WithCancel(context.WithoutCancel(ctx)) // an interrupt must not leave a pod sealed
	var unsealer sync.WaitGroup
	unsealer.Go(func() { keys.Run(running) })
	s.stopUnsealing = func(ctx context.Context) {
		stop()
		unsealer.Wait()
		ctx, cancel := context.WithTimeout(ctx, lastUnseal)
		defer cancel()
		kept, err := owned.Split(keys.Finish(ctx))
		s.remarkKept(kept)
		s.recordOwnUnseals(keys.Count())
		if err == nil || errors.Is(err, target.ErrKeysRejected) { // `recover` could do no better
			err = errors.Join(err, restarts.Done())
		}
		if err != nil {
			slog.Error("pods may still be sealed: run `vaultproof recover`, or unseal them manually", "reason", err.Error())
			s.remark("Pods may still be sealed after this run: " + err.Error())
		}
	}
	return nil
}

// recordOwnUnseals limits the verdict if the run has entered the keys, which a run that restarts nothing never does.
func (s *session) recordOwnUnseals(count int) {
	if count == 0 {
		return
	}
	s.note(timeline.Unverifiable, string(report.Reunseal), "this run unsealed the pods itself")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conditions = append(s.conditions, "This run unsealed restarted pods itself, with the keys in sharesFile (--unseal). "+
		"Without it, the outages last until an operator or an unsealer enters the keys.")
}

// remarkKept adds the objects that the run left to an operator to the report.
func (s *session) remarkKept(kept []*owned.Kept) {
	for _, k := range kept {
		s.remark(k.Error())
	}
}

// UnsealsItself reports whether the run unseals restarted pods with the keys in sharesFile (--unseal).
func (r *Case) UnsealsItself() bool { return r.session != nil && r.session.unsealsItself() }
