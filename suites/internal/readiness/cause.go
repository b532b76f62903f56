package readiness

import "github.com/vaultproof/vaultproof/pkg/conformance"

// SealedIsReady is the cause of every finding that follows from a readiness probe which a sealed pod passes.
var SealedIsReady = conformance.Cause{
	ID: "sealed-pod-is-ready", Legacy: true, Problem: "A sealed pod counts as Ready",
	Fix: "Use a readiness probe that fails while Vault is sealed, such as vault status, or sys/health?standbyok=true without sealedcode and uninitcode.",
}
