// Package shape deploys Vault on the kind cluster in the ways that teams commonly run it, with the manifests of package
// imitation. End-to-end tests run vaultproof against these deployments.
package shape

import "github.com/vaultproof/vaultproof/fixtures/imitation"

// Package imitation documents these types and their values.
type (
	Shape    = imitation.Shape
	Storage  = imitation.Storage
	Unsealer = imitation.Unsealer
)

// The storage backends and the unsealers.
const (
	Raft       = imitation.Raft
	File       = imitation.File
	PostgreSQL = imitation.PostgreSQL

	Transit   = imitation.Transit
	AWSKMS    = imitation.AWSKMS
	Manual    = imitation.Manual
	Sidecar   = imitation.Sidecar
	CronJob   = imitation.CronJob
	PostStart = imitation.PostStart
)

// keysInSecret reports whether the unseal keys are stored in the cluster.
func (v *Vault) keysInSecret() bool { return !v.autoUnseals() && v.Unsealer != Manual }

func (v *Vault) autoUnseals() bool { return v.Unsealer == Transit || v.Unsealer == AWSKMS }
