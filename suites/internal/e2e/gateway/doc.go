// Package e2e makes the ingress controller on a real cluster serve a TLSRoute in addition to its Ingress, and runs the
// ingress checks against both. They must pass, and must fail once the gateway terminates TLS itself. The test requires
// a pulled Traefik or conda-forge's.
package e2e
