package publish

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/run/announce"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
	"github.com/vaultproof/vaultproof/suites/internal/run/prompt"
)

// FailedStart is a job that has ended without a report.
type FailedStart struct {
	// Job has the fields of a report that identify the job and its Vault.
	Job   report.Report
	Cause error
	// Broken selects the verdict infrastructure instead of inconclusive, to match the exit code.
	Broken bool
	// Args is the command line, whose secrets the cause may quote.
	Args []string
}

// NoResult sends the cause to the JUnit file, the metrics and the webhook, and removes the evidence of an earlier run, so
// that no earlier result passes for this one. It does nothing for a list, a dry run or a declined prompt.
func NoResult(ctx context.Context, opts conformance.Options, failed FailedStart) {
	if opts.List || opts.DryRun || errors.Is(failed.Cause, prompt.ErrDeclined) {
		return
	}
	r, cause := &failed.Job, errortext.WithoutSecrets(failed.Cause, failed.Args)
	r.Started, r.Ended = time.Now(), time.Now()
	if failed.Broken {
		r.Broken = cause
	} else {
		r.Gaps = []string{"The job could not start: " + cause}
	}
	report.Judge(r, nil)

	valid := announce.Places(opts.OutputOptions).Valid() // an invalid one may be the cause
	outputs := Outputs{
		JUnit: opts.JUnit, MetricsFile: valid.MetricsFile, Pushgateway: valid.Pushgateway, Webhook: valid.Webhook, NoSummary: true,
	}
	var err error
	_, missing := os.Stat(opts.Evidence)
	if missing == nil && !errors.Is(failed.Cause, evidence.ErrPath) {
		err = evidence.Prepare(opts.Evidence)
	}
	err = errors.Join(err, outputs.Publish(ctx, Result{Report: r}))
	if err != nil {
		slog.Warn("cannot record that the job has no result", "error", errortext.WithoutSecrets(err, failed.Args))
	}
}
