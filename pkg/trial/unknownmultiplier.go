package trial

import (
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// inconclusiveIfMultiplierUnknown makes a budget overrun inconclusive if this Vault's performance_multiplier is
// unknown and the time is within the budget for raft's default value.
func inconclusiveIfMultiplierUnknown(r *conformance.Case, overrun, overrunWithDefault error) error {
	if r.Unsure == 0 || overrunWithDefault != nil {
		return overrun
	}
	return r.Inconclusive("%w; but %s", overrun, hiddenMultiplier(r.Traits))
}

func hiddenMultiplier(t target.Traits) string {
	return fmt.Sprintf("this is within the budget for raft's default performance_multiplier of %d, and this Vault's value is unknown (%s)",
		t.Multiplier(), t.Unknown[target.TraitMultiplier])
}
