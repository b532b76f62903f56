package bootstrap

import (
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/static"
)

// The part of BOOT-09 that vaultproof lint runs.
var _ = conformance.Lint(boot09, conformance.Static{
	Remaining: "the responses to requests without a token", Settings: []string{"enable_unauthenticated_access"},
	Body: static.OfConfig(func(r *conformance.Case, start *nextstart.Start) error {
		open, err := openIn(start.ConfigTexts())
		if err != nil {
			return r.ObservationError(err)
		}
		return nothingOpen(open)
	}),
})
