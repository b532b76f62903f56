// Package suites runs all of vaultproof's checks against a Vault on Kubernetes, from a Go test in your
// own module:
//
//	func TestMain(m *testing.M) { os.Exit(suites.Main(m)) }
//
//	func TestVault(t *testing.T) { suites.Run(t) }
//
// This command finds the Vault in a cluster, checks it without injecting faults, and fails unless every
// required check passes:
//
//	go test . -v -timeout 0 -args --kubeconfig FILE --profile smoke
//
// It never deploys a Vault. For that, call vaulttest.RunSuites instead of [Run], and pass --kind.
//
// [Specs] adds the checks to your own Ginkgo suite instead.
//
// To add your own checks, see package conformance. To run fewer checks, define a profile.
//
// Importing this package does not conflict with the flags of your program. If it defines -namespace, for
// example, it keeps that flag, and the suites use its value.
package suites

import (
	_ "github.com/vaultproof/vaultproof/suites/bootstrap"             // BOOT
	_ "github.com/vaultproof/vaultproof/suites/internal/inspect/size" // the size in the report
	_ "github.com/vaultproof/vaultproof/suites/isolation"             // ISO
	_ "github.com/vaultproof/vaultproof/suites/ops"                   // OPS
	_ "github.com/vaultproof/vaultproof/suites/rehearsal"             // REH
	_ "github.com/vaultproof/vaultproof/suites/resilience"            // RES
	_ "github.com/vaultproof/vaultproof/suites/routing"               // ACT
	_ "github.com/vaultproof/vaultproof/suites/tenancy"               // TEN
	_ "github.com/vaultproof/vaultproof/suites/tls"                   // TLS
)
