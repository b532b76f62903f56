// Package e2e sabotages the suites on a cluster: it kills them during faults, disables their fault injection, and
// slows Vault beyond its budgets.
// Not intended for use outside vaultproof.
//
// Its tests are behind the build tag e2e:
//
//	make sabotage
package e2e
