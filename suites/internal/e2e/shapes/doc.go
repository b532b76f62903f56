// Package shapes is the end-to-end test of the failover profile on common deployments of Vault. For each row of its
// table it deploys a shape on the kind cluster, runs vaultproof as a user does, and checks the report. One row runs the
// entire profile on three pods, and the others the checks that their shape affects. The rows with Vault 2.0.1 require
// root and a conda client.
//
//	make e2e NAME=shapes ARGS="--shapes chart-tls --entire"
package shapes
