package conformance

import (
	"fmt"
	"log/slog"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// loadAccepted reads the accepted findings in the file at path. An empty path means none.
func loadAccepted(path string) ([]report.Acceptance, error) {
	return report.LoadAccepted(path, append(idsOf(Checks()), ManifestsID), listHint)
}

// writeAccepted writes the findings of a run to the --write-accepted file. It writes nothing for an incomplete run,
// which may have missed findings.
func (s *session) writeAccepted(r *report.Report) error {
	if s.opts.WriteAccepted == "" {
		return nil
	}
	if r.Broken != "" || r.Interrupted != "" {
		slog.Warn("--write-accepted: no file was written, because the run did not complete")
		return nil
	}
	n, err := report.WriteAccepted(s.opts.WriteAccepted, r, r.Ended)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.opts.Out, "Findings recorded in %s: %d. Pass that file with --accepted to fail only on new findings.\n",
		s.opts.WriteAccepted, n)
	return err
}
