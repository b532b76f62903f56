// Package measure injects a fault under load outside a run, and measures what clients observe. It is the engine of
// package vaulttest and of the upgrade commands.
//
// [StartLoad] sends load from its own pod until [Load.Stop]. Meanwhile, [Load.Inject] injects faults from package
// fault, which [Overlap], [Sequence] and [Repeat] combine. [Load.Save] writes the evidence.
//
// Before each fault, the restart preconditions verify that a restarted pod would recover. The promises other than writes
// require the registered checks, which importing package suites provides.
//
// Everything is undone when the test ends, even after a panic. If the process is killed, it leaves a journal, which
// the next test in the same directory undoes, as does `vaultproof recover`.
package measure
