// Package raced reports to tests whether the race detector is enabled. Its runtime in Go 1.26 crashes (SIGSEGV in
// StackDepot) when a load with many goroutines runs in a testing/synctest bubble, so such tests run only without it.
package raced
