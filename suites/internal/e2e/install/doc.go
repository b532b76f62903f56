// Package e2e runs the README's commands in an empty directory, with the last commit of this checkout as the Git
// URL. They install vaultproof, compile a test that imports the library, and run `certify --manifests`. A second
// test runs the tests of another module against the hardened Vault on the kind cluster.
//
// The tests have the build tag e2e, and reuse the kind cluster and the caches:
//
//	make e2e NAME=install ARGS="-test.run=TestREADME failover --manifests new.yaml --trials 1"
//
// Arguments after the -test flags replace those of the README's `certify --manifests` command.
package e2e
