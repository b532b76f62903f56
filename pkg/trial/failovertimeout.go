package trial

import (
	"time"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// crashCheck is the check whose budget covers an election and the new leader's loading.
const crashCheck = "RES-02"

// FailoverTimeout returns how long to wait for a new active pod, in whole seconds: the [ElectionTime] for least, or
// longer if the budget of the check or of a crash allows for that. A large Vault loads for longer than any election.
func FailoverTimeout(r *conformance.Case, least time.Duration) time.Duration {
	return failoverTimeout(ElectionTime(r.Traits, least), max(r.Budget, r.BudgetOf(crashCheck)))
}

func failoverTimeout(election, budget time.Duration) time.Duration {
	return max(election, overtime(budget)).Round(time.Second)
}
