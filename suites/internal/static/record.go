package static

import (
	"errors"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

// Record passes the warnings and the failed requests of a report to a check, and returns the defects as its failure.
func Record(r *conformance.Case, found nextstart.Report) error {
	for _, warning := range found.Warnings {
		r.Warn("%s", warning)
	}
	for _, gap := range found.Gaps {
		r.Unchecked(gap.What, gap.Err)
	}
	var defects []error
	for _, d := range found.Defects {
		defects = append(defects, d.Err())
	}
	return r.Proven(errors.Join(defects...))
}
