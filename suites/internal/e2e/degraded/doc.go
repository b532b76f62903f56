// Package degraded tests that the hardened stack moves leadership away from a degraded pod, and only from such a pod:
//
//	make e2e NAME=degraded
//
// The row "sidecar" has the tests in which a mounted file is bad, or a sidecar is down during a crash.
//
// These flags in ARGS shorten a run:
//
//	--trials 3   trials of each fault in TestDegradedActivePod
//	--hold 60s   how long each fault lasts; the other tests hold theirs for at most 30 s
package degraded
