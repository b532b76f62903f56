package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/degraded"
	"github.com/vaultproof/vaultproof/bootstrap/internal/keycheck"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/sidecar"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// process runs the state machine and the background workers until shutdown or re-exec.
type process struct {
	parts
	c       config
	actor   *sidecar.Sidecar
	board   *status.Board
	secrets *secretAge
	files   *mountedFiles
	log     *slog.Logger
}

// live returns nil when ctx is done, or errShed to request a re-exec.
func (p *process) live(ctx context.Context) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	// Keep serving status and publishing labels until the machine has ended, which includes storing any pending keys.
	serving, endServing := context.WithCancel(context.WithoutCancel(ctx))
	defer endServing()
	workers := p.startBackground(ctx, serving, end)
	machine.Run(ctx, p.actor, p.c.stopGrace,
		func(t machine.Turn) { p.decided(ctx, t) },
		func(t machine.Turn) {
			if p.done(t) {
				end(errShed)
			}
		})
	end(nil)
	if p.registrar != nil && !errors.Is(context.Cause(ctx), errShed) {
		p.c.awaitSealed(serving, p.registrar)
	}
	endServing()
	workers.Wait()
	// The entries stay during a re-exec, because Vault would cache their absence for five seconds.
	if p.hosts != nil && !errors.Is(context.Cause(ctx), errShed) {
		p.hosts.Clear()
	}
	return p.ended(context.Cause(ctx))
}

// startBackground starts the background workers. If a vital one fails, the process ends.
func (p *process) startBackground(ctx, serving context.Context, end context.CancelCauseFunc) *sync.WaitGroup {
	var wg sync.WaitGroup
	vital := func(run func() error) {
		wg.Go(func() {
			if err := run(); err != nil {
				end(err)
			}
		})
	}
	wg.Go(func() { p.files.watch(serving) })
	wg.Go(func() { p.handOverAtStop(serving) })
	handler := http.NewServeMux()
	handler.Handle("/", p.board.Handler())
	handler.Handle(keycheck.Route, p.keyCheck)
	wg.Go(func() { p.keyCheck.Run(ctx) })
	if p.watcher != nil {
		handler.HandleFunc(degraded.Route, p.watcher.ServeReport)
		handler.HandleFunc(degraded.AloneRoute, p.watcher.ServeAlone)
		handler.HandleFunc(degraded.StepDownRoute, p.watcher.ServeStepDown)
		wg.Go(func() { p.watcher.Run(ctx) })
	}
	vital(func() error {
		return status.Serve(serving, p.c.listen, p.c.tlsCert, p.c.tlsKey, handler, p.log)
	})
	if p.registrar != nil {
		vital(func() error { return p.c.listenToVault(serving, p.registrar) })
	}
	if p.tokens != nil {
		vital(func() error { return serveTokens(serving, p.c.tokenListen, p.tokens, p.log) })
	}
	if p.fence != nil {
		wg.Go(func() { p.fence.Run(serving) })
		wg.Go(func() { p.fence.WatchConnectivity(serving, p.kube.Connect) })
	}
	if p.hosts != nil {
		wg.Go(func() { p.hosts.Run(serving) })
	}
	wg.Go(func() { p.sidecar.Claim.Run(ctx) })
	wg.Go(func() { p.quorum.Watch(ctx) })
	if p.taker != nil {
		p.taker.Leaving = func() bool { return p.c.control.StopBegun() || p.rotation.Running() }
		wg.Go(func() { p.taker.Run(ctx) })
	}
	return &wg
}

// decided notifies the other components of a decision, before its step runs.
func (p *process) decided(ctx context.Context, t machine.Turn) {
	if t.News {
		transition(ctx, p.log, p.c.pod, t)
	}
	if p.fence != nil {
		p.fence.Role(t.Facts.Role == machine.Active)
	}
	p.keyCheck.Role(worthTaking(t.Facts))
	p.keyCheck.Observe(t.Facts)
	if p.taker != nil {
		p.taker.Role(worthTaking(t.Facts))
	}
	p.show(t)
}

// done publishes a turn's result and reports whether to re-execute now. It never does during pod shutdown, because
// SIGTERM would kill a process that has only just started.
func (p *process) done(t machine.Turn) (shed bool) {
	p.show(t)
	if !p.secrets.due(t, time.Now()) {
		return false
	}
	busy := p.board.Pending() || (p.taker != nil && p.taker.Busy()) || (p.watcher != nil && p.watcher.Busy())
	return !busy && !p.keyCheck.Busy() && !p.c.control.StopBegun()
}

func (p *process) show(t machine.Turn) { p.board.Set(show(p.actor, p.c.pod, t), p.actor.Holding()) }

// ended converts the cause of the shutdown to live's result.
func (p *process) ended(cause error) error {
	switch {
	case p.actor.Holding():
		return errors.New("stopped before the keys of a newly initialized Vault reached the key store, and the grace period was too short to store them: no client can have used this Vault; after the sidecar restarts, /status explains how to initialize it again")
	case errors.Is(cause, errShed):
		next := resumeState{Sidecar: p.actor.Resume(), Board: p.board.Past(), CatchUp: p.gate.Progress()}
		if p.taker != nil {
			next.Snapshots = p.taker.Progress()
		}
		if p.registrar != nil {
			next.LastWordDue = p.registrar.Memory.LastWordDue()
		}
		if p.c.Endpoint == "" {
			cause = errors.Join(rememberMetadataServer(), cause)
		}
		return errors.Join(storeResume(next), cause)
	case cause != nil && !errors.Is(cause, context.Canceled):
		return cause
	}
	p.log.Info("bootstrap sidecar stopped", "pod", p.c.pod)
	return nil
}

// show converts a turn to the /status response.
func show(s *sidecar.Sidecar, pod string, t machine.Turn) status.Status {
	return status.Status{
		State:             string(t.Decision.State),
		Why:               t.Decision.Text,
		NextRetry:         time.Now().Add(t.Wait).UTC(),
		Pod:               pod,
		Role:              string(t.Facts.Role),
		Answers:           t.Facts.Answers,
		Sealed:            t.Facts.Sealed,
		Initialised:       t.Facts.Initialised,
		Provisioned:       t.Facts.Provisioned,
		Ready:             s.Ready(),
		Restore:           t.Facts.AwaitsSnapshot(),
		Initializing:      s.Initializing(),
		AwaitsStart:       t.Facts.AwaitsStart,
		LastUnsealSeconds: s.LastUnseal().Seconds(),
		Hold:              hold(t),
	}
}

// hold is the reason why Vault is left sealed, if it is.
func hold(t machine.Turn) string {
	switch {
	case t.Decision.State != machine.Held:
		return ""
	case t.Facts.Hold == "":
		return "(no reason given)"
	}
	return t.Facts.Hold
}

// transition logs a state transition at the appropriate level.
func transition(ctx context.Context, log *slog.Logger, pod string, t machine.Turn) {
	level := slog.LevelInfo
	switch {
	case t.Decision.State == machine.Blocked:
		level = slog.LevelError
	case t.Decision.State == machine.Connecting && t.Facts.Silence.Kind == sidecar.NotListening && !t.Facts.Initialised:
		// Vault starts after its sidecar in every pod.
	case t.Decision.State == machine.Rebuilding, t.Decision.State == machine.Held, t.Decision.Troubled():
		level = slog.LevelWarn
	}
	log.Log(ctx, level, fmt.Sprintf("state %s", t.Decision.State), "pod", pod, "reason", t.Decision.Name, "why", t.Decision.Text)
}
