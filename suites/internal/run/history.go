package run

import (
	"context"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

// After a run has stopped early, Vault gets lastRecoveryTimeout to become healthy. Reading the final state and evaluating
// the history each get lastHistoryTimeout.
const lastRecoveryTimeout, lastHistoryTimeout = 20 * time.Second, 30 * time.Second

// evaluateHistory evaluates the client history of a run that stopped before RES-10 did.
func (l *load) evaluateHistory(ctx context.Context) {
	if l.traffic == nil || l.recorder.history.Load() != nil {
		return
	}
	ops, final := l.lastState(ctx)
	final.Rate, final.Storage = l.traffic.Rate(), l.plan.traits.Storage
	final.TokenExpires = l.traffic.access.Expires().UnixNano()
	l.recorder.evaluateHistory(ctx, ops, final)
}

// lastState returns the operations, and the final state of the keys if Vault is healthy. Until then, a former leader
// could return old data.
func (l *load) lastState(ctx context.Context) ([]history.Op, history.Final) {
	if l.trafficStopped != nil {
		return l.traffic.all(), history.Final{Unread: "the load had already stopped"}
	}
	recovery, cancel := context.WithTimeout(ctx, lastRecoveryTimeout)
	defer cancel()
	_, err := l.vault.target.WaitHealthy(recovery)
	if err != nil {
		return l.traffic.all(), history.Final{Unread: "the run stopped before Vault was healthy: " + err.Error()}
	}
	reading, cancel := context.WithTimeout(ctx, lastHistoryTimeout)
	defer cancel()
	ops, final, err := l.traffic.Final(reading)
	if err != nil {
		return l.traffic.all(), history.Final{Unread: err.Error()}
	}
	return ops, final
}

// evaluateHistory makes a history the evidence for the promise about writes.
func (rec *recorder) evaluateHistory(ctx context.Context, ops []history.Op, final history.Final) {
	ctx, cancel := context.WithTimeout(ctx, lastHistoryTimeout)
	defer cancel()
	if rec.plan.traits.StandbyReads {
		final.OldReads = history.OfAll // it may be a performance secondary
	}
	run := promisecheck.Run{Ops: ops, Final: &final}
	run.Tell(rec.log.Events())
	evaluation := promisecheck.Judge(ctx, run)
	rec.history.Store(&evaluation)
	_, err := evaluation.Draw(rec.dir)
	// rejudge needs the final state to repeat a violation. Without one, it must stay inconclusive for a run that stopped.
	if err == nil && final.Unread == "" && len(evaluation.Broken()) > 0 {
		err = history.SaveFinal(filepath.Join(rec.dir, history.FinalFile), final)
	}
	if err != nil {
		slog.Warn("cannot save the evaluation of the client history", "error", err.Error())
	}
}
