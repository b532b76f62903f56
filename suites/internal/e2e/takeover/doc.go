// Package e2e proves that today's `vaultproof up` takes over a stack that an earlier release has deployed. It requires
// the Git history:
//
//	make cluster-down e2e NAME=takeover RELEASE=fc38991a
package e2e
