// Package clients finds the clients of a Vault and tests whether they work: logins at Kubernetes auth mounts, External
// Secrets, the Vault Secrets Operator, the agent injector, and the probes of the target file.
//
// Checks use it to evaluate the current state. A [Watch] compares the state before and after a restart, a fault or an
// upgrade.
package clients
