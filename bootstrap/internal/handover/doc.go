// Package handover makes an active Vault step down before it is stopped, while it can still vote.
//
// Vault also transfers leadership on shutdown, but closes its Raft listener at the same time. If the chosen successor
// then lacks a vote (for example, because its connection to the third pod is stale), another election timeout passes:
// two to three seconds without an active Vault instead of less than one.
//
// For ten seconds after a step-down, Vault neither becomes active again, even if Raft elects it, nor shuts down. It
// keeps voting. Stopping an active pod takes that much longer, which the grace period must allow for, so there is no
// handover when only the sidecar restarts.
//
// # No failed requests
//
// Requests queue behind Vault's state lock while it steps down. Vault would release that lock just before its successor
// is known, and fail them all with status 500. But it announces the step-down to the registrar after the Raft transfer
// and before it releases the lock (vault/ha.go). [Role] delays the response until a peer is active, so that Vault
// forwards the queued requests. They fail if no peer has been loading for five seconds, or at the end of [Budget]. An
// unplanned step-down is not delayed, because clients of a partitioned pod need the error to reconnect.
//
// Vault takes that lock only after its running requests have completed, so one slow request would delay all new ones.
// The sidecar therefore steps down when no request has been running for 200 ms, or after 15 s.
//
// Clients that see no error keep their connections, on which Vault would return 503 once it stops. The supervisor in
// Vault's container therefore makes every former leader close each connection after its next response. That also removes the
// forwarded requests that would delay this pod's next takeover from a silent leader by up to 30 s.
//
// # Failed transfers
//
// Raft may pick a successor whose connections to both other pods are stale because they were restarted, and which gets
// no votes. Vault's hook lengthens the Raft timeouts of the stopping Vault, so that a peer wins the next election. If
// the stopping Vault remains Raft leader while it sleeps, no pod would be active for ten seconds. In that case Vault is
// killed with SIGQUIT, the one signal that it does not handle. As a standby it has nothing to lose, and the other pods
// elect a leader as soon as they notice.
//
// Package control describes how the sidecar and the preStop hooks of the pod's two containers coordinate.
package handover
