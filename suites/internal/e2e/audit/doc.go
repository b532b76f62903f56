// Package e2e runs the profile audit with the permissions in deploy/audit, verifies that it creates nothing, and
// measures it on a Vault with 5,000 tokens:
//
//	make e2e NAME=audit ARGS='--tokens 50000'
package e2e
