package run

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
)

// certifyImages writes the evidence file, if one was requested.
func (a *archive) certifyImages(ctx context.Context, r *report.Report) error {
	if a.plan.opts.Evidence == "" {
		return nil
	}
	attested := *r
	attested.Profile = profileInEvidence(r.Profile, a.plan.globs, conformance.Checks())
	err := evidence.Write(ctx, a.plan.opts.Evidence, a.signer, &attested)
	if errors.Is(err, evidence.ErrNoDigest) && r.Verdict != report.Certified {
		// The run ended before it saw an image.
		slog.Warn("no evidence file was written for this run", "reason", err.Error())
		return nil
	}
	return err
}

// profileInEvidence returns the name of a profile with these globs. A custom profile that replaces a built-in one and
// omits one of its checks gets another name, so that its evidence does not pass for that of the built-in profile.
func profileInEvidence(name string, globs []string, checks []conformance.Check) string {
	builtIn, _ := requiredByBuiltIn(name, checks) // none for any other name
	own, _ := match(globs, checks)                // the run has validated the globs
	if slices.ContainsFunc(builtIn, func(id string) bool { return !slices.Contains(own, id) }) {
		return "custom " + name
	}
	return name
}
