// Package e2e sabotages the suites on a cluster: it kills them during faults, disables their fault injection,
// slows Vault beyond its budgets, and runs them on Vaults that break only during or after a fault.
// Not intended for use outside vaultproof.
//
// Its tests are behind the build tag e2e:
//
//	make sabotage
package e2e
