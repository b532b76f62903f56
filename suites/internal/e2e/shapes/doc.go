// Package shapes is the end-to-end test of the failover profile on common deployments of Vault.
// For each row of its table it deploys a shape on the kind cluster, runs vaultproof as a user
// does, and checks the report. It requires the build tag e2e:
//
//	make e2e NAME=shapes
package shapes
