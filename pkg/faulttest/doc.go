// Package faulttest is the engine of package suites/vaulttest, which is where a test should start. Use it directly to
// send load to a Vault on Kubernetes around your own operation, such as an upgrade.
//
// [StartLoad] sends load from its own pod until [Load.Stop]. Meanwhile, [Load.Inject] injects faults from package
// fault, which [Overlap], [Sequence] and [Repeat] combine. [Load.Save] writes the evidence.
//
// Before each fault, the restart preconditions verify that a restarted pod would recover. The promises other than writes
// require the registered checks: use package vaulttest, or import package suites.
//
// Everything is undone when the test ends, even after a panic. If the process is killed, it leaves a
// journal. The next test in the same directory undoes the journal's entries, and so does:
//
//	vaultproof recover --kubeconfig FILE --artifacts artifacts
//
// The Chaos Mesh types import controller-runtime, which registers the Go flag "kubeconfig". A test that
// needs a flag with that name must get it from flag.Lookup instead of defining it.
//
// The package requires the same RBAC permissions as a run of the suites, an image for the load
// (Options.Image) and, for most faults other than deleting a pod, Chaos Mesh in the cluster. Only one
// process can test a Vault at a time, so run such test packages sequentially with go test -p 1.
package faulttest
