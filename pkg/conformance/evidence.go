package conformance

import (
	"context"
	"errors"
	"log/slog"

	"github.com/vaultproof/vaultproof/pkg/evidence"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// certifyImages writes the evidence file, if one was requested.
func (s *session) certifyImages(ctx context.Context, r *report.Report) error {
	if s.opts.Evidence == "" {
		return nil
	}
	err := evidence.Write(ctx, s.opts.Evidence, s.signer, r)
	if errors.Is(err, evidence.ErrNoDigest) && r.Verdict != report.Certified {
		// The run ended before it saw an image.
		slog.Warn("no evidence file was written for this run", "reason", err.Error())
		return nil
	}
	return err
}
