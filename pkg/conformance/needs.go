package conformance

import (
	"cmp"
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Need is a trait that a check requires of Vault. If the Vault's architecture rules the trait out, the check is not
// applicable and does not affect the verdict. Do not use a Need for something that the Vault could and should have:
// report that as a failure.
//
// Combine needs with |, as in NeedRaft | NeedFence.
type Need uint16

// The needs.
const (
	// NeedRaft requires integrated storage (raft).
	NeedRaft Need = 1 << iota
	// NeedStandby requires high availability and more than one pod.
	NeedStandby
	// NeedActiveRoute requires a Service that routes only to the active pod.
	NeedActiveRoute
	// NeedFence requires a component that corrects the stale labels of a failed pod.
	NeedFence
	// NeedEntrance requires an ingress that routes external clients by host name.
	NeedEntrance
	// NeedZones requires Vault's nodes to span at least three zones.
	NeedZones
	// NeedPartition requires pods that can be partitioned from each other: each has its own network namespace and
	// only IPv4 addresses.
	NeedPartition
	// NeedBootstrap requires a Vault that the vaultproof sidecar manages.
	NeedBootstrap
	// NeedOwnTLS requires that TLS is not delegated to a service mesh.
	NeedOwnTLS
	// NeedData requires pods that store the data themselves: in raft, in files or in memory.
	NeedData
	// NeedOnePod requires a Vault without a standby.
	NeedOnePod
	// NeedNoQuorum requires pods that do not form a raft quorum, because there is only one or the storage is not
	// raft.
	NeedNoQuorum
	// NeedAutoUnseal requires auto-unseal through a key service.
	NeedAutoUnseal
)

// Needs returns every defined Need.
func Needs() []Need {
	return []Need{
		NeedRaft, NeedStandby, NeedActiveRoute, NeedFence, NeedEntrance, NeedZones, NeedPartition,
		NeedBootstrap, NeedOwnTLS, NeedData, NeedOnePod, NeedNoQuorum, NeedAutoUnseal,
	}
}

// Include reports whether n contains one.
func (n Need) Include(one Need) bool { return n&one != 0 }

// known reports whether n contains only defined needs.
func (n Need) known() bool {
	for _, one := range Needs() {
		n &^= one
	}
	return n == 0
}

// minZones is the number of zones required to keep a quorum after the loss of one.
const minZones = 3

// lacking returns why a Vault with these traits does not meet the need, and how to fix that. It returns "" if the
// need is met or the trait is unknown.
func (n Need) lacking(t target.Traits) string {
	known := func(trait string) bool { return t.Unknown[trait] == "" }
	switch noStandby := withoutStandby(t); {
	case n == NeedRaft && !t.Raft():
		return fmt.Sprintf("the storage backend is %s, not raft, so leader election and durability depend on that backend", t.Storage)
	case n == NeedData && !t.DataInPods():
		return fmt.Sprintf("the storage backend is %s, which keeps the data outside the Vault pods, "+
			"so durability depends on that backend", t.Storage)
	case n == NeedStandby:
		return noStandby
	case n == NeedOnePod && noStandby == "":
		return "Vault has standbys, so RES-01 covers the restart of the active pod"
	case n == NeedNoQuorum && t.Raft() && noStandby == "":
		return "the Vault pods form a raft quorum, so RES-03 covers node drains"
	case n == NeedAutoUnseal && !t.AutoUnseal() && known(target.TraitSeal):
		return "Vault does not use auto-unseal, so it does not depend on a key service"
	case n == NeedActiveRoute && !t.ActiveRoute && !t.ReadinessRoute && known(target.TraitActiveRoute):
		return cmp.Or(noStandby, `no Service selects only the active pod, so standbys receive requests and forward them. `+
			`To avoid that hop, configure service_registration "kubernetes" and a Service that selects the vault-active label`)
	case n == NeedFence && !t.Fence && t.ReadinessRoute:
		return "the Service follows the readiness probe instead of a label, so it keeps a failed pod until Kubernetes marks it not Ready"
	case n == NeedFence && !t.Fence && known(target.TraitFence):
		return "nothing removes the vault-active label from a crashed, paused or partitioned pod, " +
			"which is a limitation of Vault itself (hashicorp/vault#18117). " +
			"The vaultproof sidecar corrects stale labels. Without it, publishNotReadyAddresses: false on the active Service " +
			"and a fast readiness probe remove most failed pods from the endpoints"
	case n == NeedEntrance && !t.Entrance && known(target.TraitEntrance):
		return "no Ingress, Gateway or Route exposes Vault outside the cluster. " +
			"If Vault is exposed in another way, set ingress in the target file"
	case n == NeedZones && t.Zones < minZones && known(target.TraitZones):
		return fmt.Sprintf("Vault's nodes span %s (label %s), and keeping a quorum after the loss of a zone requires %d",
			english.Count(t.Zones, "zone"), target.ZoneLabel, minZones)
	case n == NeedBootstrap && !t.Bootstrap:
		return "this tests the vaultproof sidecar and its key store, which this Vault does not use"
	case n == NeedPartition && t.NoPartition != "":
		return "network partitions cannot be tested: " + t.NoPartition
	case n == NeedOwnTLS && t.Plaintext && t.Mesh != "":
		return fmt.Sprintf("the service mesh %s provides TLS, and traffic between Vault and the proxy in its pod, "+
			"including tokens, is plaintext. TLS-05 tests whether the mesh enforces TLS", t.Mesh)
	}
	return ""
}

func withoutStandby(t target.Traits) string {
	switch {
	case t.Standalone && t.Unknown[target.TraitHA] == "":
		return "Vault is standalone (one pod, no high availability), so there is no standby to fail over or route to. " +
			"Use raft with three replicas for failover"
	case t.Replicas == 1:
		return "Vault has one pod, so there is no standby to fail over to. Use raft with three replicas for failover"
	}
	return ""
}

// Lacks returns the reason why the check does not apply to a Vault with these traits, or "" if it applies.
func (c Check) Lacks(t target.Traits) string {
	for _, need := range Needs() {
		if why := (c.Needs & need).lacking(t); why != "" {
			return why
		}
	}
	return ""
}
