// Package vaultenv provides package faulttest as environment functions for
// sigs.k8s.io/e2e-framework, in the style of its envfuncs package:
//
//	testenv.Setup(vaultenv.FindVault("vault"), vaultenv.StartLoad("vault"))
//	testenv.Finish(vaultenv.Undo("vault"))
//	...
//	failover := features.New("failover").
//		Assess("clients are served again", vaultenv.InjectFault("vault", faulttest.DeleteActive, vaultenv.OutageWithin(10*time.Second))).
//		Feature()
//
// The first argument is Vault's namespace. The functions also use it as the context key for what earlier
// functions stored.
//
// To create the cluster and deploy the full stack, use Setup and Finish of package suites/vaulttest.
package vaultenv
