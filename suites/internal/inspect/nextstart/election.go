package nextstart

import (
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// ElectionCheckID is the check that warns of [SlowElection]. It reads the storage in lint, an audit and a failover run.
const ElectionCheckID = "OPS-21"

// SlowElection is the cause of [ElectionWarning].
var SlowElection = conformance.Cause{
	ID: "slow-election", Risk: conformance.RiskOutage, KeepsTitle: true, Problem: "Raft is slow to replace a lost active pod",
	Fix: `Set performance_multiplier = 1 in the storage "raft" stanza, as Vault's documentation recommends for production.`,
}

// ElectionWarning describes election timers that are at least as slow as Raft's default, or returns "".
func ElectionWarning(t target.Traits) string {
	if t.PerformanceMultiplier < target.DefaultMultiplier || t.Replicas < 2 {
		return ""
	}
	return fmt.Sprintf("Raft's performance_multiplier is %d (the default is %d), so the standbys wait at least %[1]d s "+
		"instead of 1 s before they replace a lost active pod", t.PerformanceMultiplier, target.DefaultMultiplier)
}
