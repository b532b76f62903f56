// Package registrar stands in for the Kubernetes API server in the local Vault's service registration, so that Vault
// never blocks on the API server.
//
// Vault labels its pod (active, sealed, initialized, version) synchronously while holding its state lock: just before
// it becomes active, when it steps down, unseals or seals, and before it starts listening. A failed call is retried
// ten times with delays of 0.5 to 30 s, and the connection has no timeout. During an API server outage, a new leader
// therefore neither becomes active nor answers sys/leader, a starting Vault does not listen, and a stopping Vault does
// not exit.
//
// The registrar answers registration's two calls, "get" and "patch" of the local pod, immediately and from memory.
// Package fence writes the labels to the API server and retries as needed. Only a planned step-down is delayed, until
// another pod is active; see package handover.
//
// # Vault's container
//
// KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT point to the registrar's loopback address. The cluster CA is
// replaced by the registrar's own certificate (Access), and the token by a placeholder that is ignored. Vault's
// container has no Kubernetes credentials that an attacker could use.
//
// The pod's certificate is not used, because it may be replaced by one with a different root. Registration trusts only
// what it read at startup, so every later call would fail and be retried for 2.5 minutes while Vault holds its lock.
//
// # Authorization
//
// Only loopback clients, that is, this pod, are served. They can read the pod's name and Vault's labels, and set:
//
//	vault-active, vault-sealed, vault-initialized, vault-perf-standby  true or false
//	vault-version                                                      any valid label value
//
// Everything else is rejected as the API server would: 403 for another pod, label or verb, 404 for any other path,
// and 422 for another value. Vault does not retry these synchronously. Patches are atomic.
//
// # Publishing labels
//
// Only the latest value of each label is written; intermediate values during an outage are dropped. Vault's sys/health
// is also polled every two seconds, and takes effect unless Vault has made a newer announcement. A restarted sidecar
// therefore recovers the labels within one round.
//
// An announcement of vault-active=true is only a hint: Vault sends it before it serves, and does not retract it if
// activation fails. True is published once Vault's sys/health and sys/leader confirm it, along with a majority of
// peers if fencing is enabled. Until then Vault is polled continuously; it holds the request and responds as soon as
// it serves. False is published immediately. Only one goroutine writes to the local pod; see package fence.
//
// # Trade-offs
//
// Vault now depends on its sidecar instead of the API server. While the registrar is down, connections are refused and
// Vault retries after 0.5 s, 1 s, 2 s and so on, until the supervisor stands in; it publishes no labels. A sidecar that
// starts up to half a second after Vault costs half a second, so Vault's container should wait for the port. On pod
// shutdown the sidecar outlives Vault's final announcement that it is sealed (Memory.Drain).
package registrar
