// Package shape deploys Vault on the kind cluster in the ways that teams commonly run it: the
// defaults of HashiCorp's Helm chart, with different storage, seals and unsealers. End-to-end tests
// run vaultproof against these deployments.
package shape

import "fmt"

// Storage is a storage backend, by its name in Vault's configuration.
type Storage string

// The storage backends.
const (
	Raft       Storage = "raft"
	File       Storage = "file"
	PostgreSQL Storage = "postgresql"
)

// Unsealer is what unseals a pod after a restart. All except Transit and AWSKMS use a Shamir seal.
type Unsealer string

// The unsealers. Sidecar, CronJob and PostStart read the unseal keys from a Secret.
const (
	Transit   Unsealer = "transit"
	AWSKMS    Unsealer = "awskms"
	Manual    Unsealer = "manual"
	Sidecar   Unsealer = "sidecar"
	CronJob   Unsealer = "CronJob"
	PostStart Unsealer = "postStart"
)

// Shape describes one deployment of Vault.
type Shape struct {
	// Name determines the namespaces, so shapes with different names can run at the same time.
	Name string
	// Image is Vault's image. The nodes must already have it.
	Image    string
	Replicas int
	Storage  Storage
	Unsealer Unsealer

	// Deployment runs Vault as a Deployment instead of a StatefulSet.
	Deployment bool
	// Operator gives the StatefulSet a controller owner and the RollingUpdate strategy.
	Operator bool
	// SelfHeal applies the manifests again every 10 seconds, as Argo CD's self-heal does.
	SelfHeal bool
	// TLS enables TLS in Vault's listener.
	TLS bool
	// LoopbackListener adds a plaintext listener on the loopback address.
	LoopbackListener bool
	// Ingress adds an Ingress that terminates TLS, and its controller.
	Ingress bool
	// InitConfig makes an init container write Vault's configuration.
	InitConfig bool
	// SealFromEnv configures the transit seal by environment variables instead of a seal stanza.
	SealFromEnv bool
	// ReadyOnly makes the Services for clients route only to pods that are ready, unlike the chart's default.
	ReadyOnly bool
	// ManualJoin omits retry_join.
	ManualJoin bool
	// NoRegistration omits service_registration, and the Services that depend on its labels.
	NoRegistration bool

	// ActiveSelectsStandbys is a defect: Service vault-active selects all pods.
	ActiveSelectsStandbys bool
	// WrongKey is a defect: one of the unsealer's keys is invalid.
	WrongKey bool
}

// Namespace is the namespace of Vault.
func (s Shape) Namespace() string { return "shape-" + s.Name }

// HelperNamespace is the namespace of the key service, the database and the ingress controller.
func (s Shape) HelperNamespace() string { return s.Namespace() + "-helpers" }

// Host is the host name of the Ingress.
func (s Shape) Host() string { return s.Namespace() + ".vaultproof.test" }

// Kind is the kind of Vault's workload.
func (s Shape) Kind() string {
	if s.Deployment {
		return "Deployment"
	}
	return "StatefulSet"
}

// Scheme is the URL scheme of Vault's API.
func (s Shape) Scheme() string {
	if s.TLS {
		return "https"
	}
	return "http"
}

// PodAddress is the API address of the StatefulSet's pod with this ordinal.
func (s Shape) PodAddress(ordinal int) string {
	return fmt.Sprintf("%s://vault-%d.vault-internal:8200", s.Scheme(), ordinal)
}

// TransitAddress is the API address of the key service.
func (s Shape) TransitAddress() string {
	return "http://transit." + s.HelperNamespace() + ".svc:8200"
}

// Registers reports whether Vault labels its pods. A single pod does not, as in the chart's
// standalone mode.
func (s Shape) Registers() bool { return s.Replicas > 1 && !s.NoRegistration }

// RetryJoin reports whether pods join the raft cluster automatically.
func (s Shape) RetryJoin() bool { return s.Storage == Raft && s.Replicas > 1 && !s.ManualJoin }

// Spare is the number of pods that a majority can lose.
func (s Shape) Spare() int { return (s.Replicas - 1) / 2 }

// KeysContainer is the container of Vault's pod that mounts the unseal keys; empty if none does.
func (s Shape) KeysContainer() string {
	switch {
	case s.Unsealer == PostStart:
		return "vault"
	case s.Unsealer == Sidecar && s.Operator:
		return "bank-vaults"
	case s.Unsealer == Sidecar:
		return "unsealer"
	}
	return ""
}

// keysInSecret reports whether the unseal keys are stored in the cluster.
func (s Shape) keysInSecret() bool { return !s.autoUnseals() && s.Unsealer != Manual }

func (s Shape) autoUnseals() bool { return s.Unsealer == Transit || s.Unsealer == AWSKMS }
