package inject

import (
	"context"

	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// Observer applies the checks to the faults of a library test, as a run does to its own. It records the
// evidence for the promises from its start.
type Observer interface {
	// Sampling announces the prober that samples the pods, or nil, and returns the log for its own watch of the labels and
	// the endpoints.
	Sampling(*probe.Prober) *timeline.Log
	// Stop completes the record. Further calls do nothing.
	Stop(context.Context) error
	// Report saves Vault's logs in dir, and returns the report of the completed record, without a verdict.
	Report(ctx context.Context, dir string, faults []report.Fault, history *promisecheck.Judgement) (*report.Report, error)
	// WithPossibleCauses adds to a failure the findings of lint that can explain why Vault is still not healthy.
	WithPossibleCauses(ctx context.Context, failure error) error
	// Redact removes Vault's keys and tokens from a text.
	Redact(string) string
}
