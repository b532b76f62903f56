// Package e2e compares the suites' results on the plain Vault with its known weaknesses. Each weakness must be reported,
// and there must be no false alarm.
package e2e
