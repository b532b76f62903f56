// Package failedrequests tests that a failed request never hides a defect. It runs every registered check against a
// fake cluster that has the check's defect, and fails each of the check's requests in turn. It also removes each
// check's subject, and requires that the check then does not pass under its title.
//
// The fakes are in memory, behind the real Kubernetes and Vault clients, and time is simulated.
//
// TestAdvice follows the fixes that the checks print, with a real Vault behind the same fake cluster.
package failedrequests
