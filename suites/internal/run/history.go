package run

import (
	"context"
	"log/slog"
	"path/filepath"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/suites/internal/experiment"
)

// evaluateHistory evaluates the client history of a run that stopped before RES-10 did.
func (l *load) evaluateHistory(ctx context.Context) {
	if l.traffic == nil || l.recorder.history.Load() != nil {
		return
	}
	if l.trafficStopped != nil {
		ops, final := experiment.SoFar(l.traffic.Load, "the load had already stopped")
		l.recorder.evaluateHistory(ctx, ops, final)
		return
	}
	ops, final, _ := experiment.LastState(ctx, l.vault.target, l.traffic.Load, true) // final.Unread has the error
	// The process may be killed during the evaluation, and rejudge needs the history.
	err := l.traffic.save(ops)
	if err != nil {
		slog.Warn("cannot save the client history before its evaluation", "error", err.Error())
	}
	l.recorder.evaluateHistory(ctx, ops, final)
}

// evaluateHistory makes a history the evidence for the promise about writes.
func (rec *recorder) evaluateHistory(ctx context.Context, ops []history.Op, final history.Final) {
	evaluation := experiment.Evaluate(ctx, rec.log, rec.plan.traits, ops, &final)
	rec.history.Store(evaluation)
	_, err := evaluation.Draw(rec.dir)
	// rejudge needs the final state to repeat a violation. Without one, it must stay inconclusive for a run that stopped.
	if err == nil && final.Unread == "" && len(evaluation.Broken()) > 0 {
		err = history.SaveFinal(filepath.Join(rec.dir, history.FinalFile), final)
	}
	if err != nil {
		slog.Warn("cannot save the evaluation of the client history", "error", err.Error())
	}
}
