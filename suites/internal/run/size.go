package run

import (
	"context"
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// readSize adds Vault's size to the report. It never fails the run.
func (ck *checker) readSize(ctx context.Context) {
	ck.vault.about.Size = &report.Size{}
	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	states, _ := ck.vault.target.State(ctx) // after an error, no pod is active
	if _, err := target.OnlyActive(states); err != nil || registry.ReadSize == nil {
		return
	}
	*ck.vault.about.Size = registry.ReadSize(ctx, ck.newCase(conformance.Check{}, nil))
	if ck.vault.about.Size.Synthetic != "" {
		ck.results.condition(ck.vault.about.Size.Synthetic)
	}
}

// sizeTimeout limits how long counting delays the checks. What is not counted by then is unknown.
const sizeTimeout = 30 * time.Second
