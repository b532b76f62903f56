// Package access contains the least permissions that the gate, the drill, upgrades and the profile failover need in
// Kubernetes and in Vault.
// Not intended for use outside vaultproof.
package access

import (
	"embed"
	"regexp"
	"slices"
	"strconv"
)

//go:embed *.yaml *.hcl
var files embed.FS

// The service account to which the manifests bind their roles.
const (
	Namespace = "vaultproof-system"
	Account   = "vaultproof"
)

// RehearsalRole is the ClusterRole that a rehearsal binds to its user, in its own namespace.
const RehearsalRole = "vaultproof-rehearsal"

// Parts names files of this directory, without their extensions.
type Parts []string

// The parts that each command needs.
var (
	UpgradeCheck    = Parts{"base", "upgrade-check"}
	UpgradeRehearse = Parts{"base", "upgrade-rehearse"}
	UpgradeGate     = Parts{"base", "upgrade-check", "upgrade-rehearse"}
	UpgradeRun      = Parts{"base", "upgrade-check", "load", "upgrade-run"}
	Failover        = Parts{"base", "load", "failover"}
	Rollback        = Parts{"base", "rollback"}
	StackLogin      = Parts{"auth-delegator"}
)

// WithChaosMesh adds the permissions for faults that require Chaos Mesh.
func (p Parts) WithChaosMesh() Parts { return append(slices.Clone(p), "chaos-mesh") }

// WithKeyStore adds the permissions to read a key store other than Google Secret Manager.
func (p Parts) WithKeyStore() Parts { return append(slices.Clone(p), "key-store") }

var vaultNamespace = regexp.MustCompile(`(?m)namespace: vault$`)

// RBAC returns the manifests for a Vault in the given namespace.
func (p Parts) RBAC(namespace string) []byte {
	return vaultNamespace.ReplaceAllLiteral(p.join(".yaml"), []byte("namespace: "+strconv.Quote(namespace)))
}

// Policy returns the Vault policy.
func (p Parts) Policy() string { return string(p.join(".hcl")) }

func (p Parts) join(extension string) (all []byte) {
	for _, name := range p {
		text, _ := files.ReadFile(name + extension) // the optional parts have no policy
		all = append(all, text...)
	}
	return all
}
