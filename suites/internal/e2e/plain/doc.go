// Package e2e compares the suites' results on the plain Vault with its known weaknesses. Each weakness must be reported,
// and there must be no false alarm.
// Not intended for use outside vaultproof.
//
// The comparison with a cluster is behind the build tag e2e:
//
//	make plain-test
package e2e
