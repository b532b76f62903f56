// Package refusals is the end-to-end test of the decision that precedes each disruption (fault.Env.Decide). Each
// scenario gives a working Vault a defect that only a restart would expose. vaultproof then runs with the documented
// roles, and must leave every pod running and name the object and the fix.
//
//	make e2e NAME=refusals ARGS=-test.run=TestOnePod/deleted_PVC
//	make e2e NAME=refusals ARGS="--vaultproof /path/to/other/release"
package refusals
