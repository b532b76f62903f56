// Package bystander is the end-to-end test of suites/docs/side-effects.md. It deploys a third-party Vault with tenants,
// database leases, two audit devices, and objects whose names resemble vaultproof's. Each scenario uses the program or
// the library on that Vault, and fails if the state of Vault, the database, the cluster or the key store then differs
// in a way that the page does not permit.
//
//	make e2e NAME=bystander ARGS=-test.short                              # the scenarios that .ci/run has
//	make e2e NAME=bystander ARGS=-test.run=TestBystander/killed
//	make e2e NAME=bystander ARGS="--vaultproof /path/to/other/release"    # the library is always this checkout's
package bystander
