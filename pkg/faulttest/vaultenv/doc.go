// Package vaultenv runs the load of package faulttest around your own steps in sigs.k8s.io/e2e-framework:
//
//	testenv.Setup(vaultenv.FindVault("vault"), vaultenv.StartLoad("vault"))
//	testenv.Finish(vaultenv.Undo("vault"))
//
// The first argument is Vault's namespace. The functions also use it as the context key for what earlier
// functions stored.
//
// To start Vault and inject faults, use Setup, FromContext and Finish of package suites/vaulttest.
package vaultenv
