// Package e2e runs the profile audit with the permissions in deploy/audit, verifies that it creates nothing, and
// measures it on a large Vault. The tests require a cluster and the build tag e2e:
//
//	make e2e NAME=audit ARGS='--tokens 50000'
package e2e
