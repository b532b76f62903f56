// Package e2e makes the ingress controller on a real cluster serve a TLSRoute in addition to its Ingress, and runs the
// ingress checks against both. They must pass, and must fail once the gateway terminates TLS itself.
// Not intended for use outside vaultproof.
//
// The test is behind the build tag e2e:
//
//	make gateway-test
package e2e
