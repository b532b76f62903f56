// Package gitops has the end-to-end tests of the stack with cert-manager, and of its printed manifests. Each deploys a
// second stack, and requires kubectl. To select a test:
//
//	make e2e NAME=gitops ARGS='-test.run TestPrintedManifests/smoke'
//
// A run removes what a killed run left. Until then, `make up` waits for cert-manager, unless you run
// `kubectl delete crd -l vaultproof.test/owner=gitops`.
package gitops
