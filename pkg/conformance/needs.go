package conformance

import (
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// Need is a trait that a check takes for granted. A Vault of a kind that cannot have it is not asked
// for what the check demands: the check is not applicable, which neither fails nor blocks. What a
// Vault could have and lacks is no need but a finding.
//
// Needs can be combined: NeedRaft | NeedFence.
type Need uint16

// The needs.
const (
	// NeedRaft: raft keeps the data.
	NeedRaft Need = 1 << iota
	// NeedStandby: there is more than one pod, and high availability.
	NeedStandby
	// NeedActiveRoute: a Service leads to the active pod alone.
	NeedActiveRoute
	// NeedFence: somebody corrects the label of a pod that can no longer do so itself.
	NeedFence
	// NeedEntrance: clients come in from outside the cluster through a proxy that routes by host name.
	NeedEntrance
	// NeedZones: the Vault pods' nodes are in three zones or more.
	NeedZones
	// NeedPartition: pods can be cut off from each other, for which they need networks of their own with
	// IPv4 addresses alone.
	NeedPartition
	// NeedBootstrap: vaultproof's own bootstrap looks after the Vault.
	NeedBootstrap
	// NeedOwnTLS: TLS is Vault's own business, and not that of a service mesh.
	NeedOwnTLS
	// NeedData: the pods keep the data themselves, in raft, in a folder or in memory.
	NeedData
	// NeedOnePod: there is no standby.
	NeedOnePod
	// NeedNoQuorum: the pods do not form a raft quorum, because there is only one or the storage is not raft.
	NeedNoQuorum
	// NeedAutoUnseal: a key service unseals Vault.
	NeedAutoUnseal
)

// Needs are all of them.
func Needs() []Need {
	return []Need{NeedRaft, NeedStandby, NeedActiveRoute, NeedFence, NeedEntrance, NeedZones, NeedPartition, NeedBootstrap, NeedOwnTLS, NeedData, NeedOnePod, NeedNoQuorum, NeedAutoUnseal}
}

// Include reports whether a need is among these.
func (n Need) Include(one Need) bool { return n&one != 0 }

// known reports whether there is no other among these.
func (n Need) known() bool {
	for _, one := range Needs() {
		n &^= one
	}
	return n == 0
}

// fewestZones is how many zones it takes to lose one and keep a majority of the pods.
const fewestZones = 3

// lacking says why a Vault with these traits cannot meet the need, and what its owner can do; empty
// if it can, or if that is not known.
func (n Need) lacking(t target.Traits) string {
	switch n {
	case NeedRaft:
		if !t.Raft() {
			return fmt.Sprintf("its storage is %s, not raft: who is active, and what survives, is up to that storage", t.Storage)
		}
	case NeedData:
		if !t.DataInPods() {
			return fmt.Sprintf("its storage is %s, which keeps the data outside of its pods: what outlives them is up to that storage", t.Storage)
		}
	case NeedStandby:
		return withoutStandby(t)
	case NeedOnePod:
		if withoutStandby(t) == "" {
			return "it has standbys, so RES-01 covers the restart of its active pod"
		}
	case NeedNoQuorum:
		if t.Raft() && withoutStandby(t) == "" {
			return "its pods form a raft quorum, so RES-03 covers node drains"
		}
	case NeedAutoUnseal:
		if !t.AutoUnseal() {
			return "it does not use auto-unseal, so it has no key service"
		}
	case NeedActiveRoute:
		if t.ActiveRoute || t.Unknown[target.TraitActiveRoute] != "" {
			return ""
		}
		if why := withoutStandby(t); why != "" {
			return why
		}
		return `no Service leads to the active pod alone, so that standbys get requests and pass them on; service_registration "kubernetes" and a Service that selects its label would save that way`
	case NeedFence:
		if t.Fence || t.Unknown[target.TraitFence] != "" {
			return ""
		}
		return "this is a weakness of Vault itself: each pod keeps its own label, and that of a dead, paused or cut-off pod outlives it (hashicorp/vault#18117). " +
			"The sidecar of this project corrects it; without that, publishNotReadyAddresses: false on the Service of the active pod and a quick readiness probe take most dead pods out"
	case NeedEntrance:
		if !t.Entrance && t.Unknown[target.TraitEntrance] == "" {
			return "no Ingress, Gateway or Route leads to Vault from outside the cluster; if something else does, name it as ingress in a target file"
		}
	case NeedZones:
		if t.Zones < fewestZones && t.Unknown[target.TraitZones] == "" {
			return fmt.Sprintf("the nodes for its pods are in %d zones by their label %s, and it takes %d to lose one and keep a majority", t.Zones, target.ZoneLabel, fewestZones)
		}
	case NeedBootstrap:
		if !t.Bootstrap {
			return "this is asked of vaultproof's own bootstrap, which does not look after it: there is no sidecar in its pods, and no custody"
		}
	case NeedPartition:
		if t.NoPartition != "" {
			return "what its pods do in a network that is split was not tried: " + t.NoPartition
		}
	case NeedOwnTLS:
		if t.Plaintext && t.Mesh != "" {
			return fmt.Sprintf("TLS is left to the service mesh %s: Vault speaks plain HTTP to the proxy in its own pod, which hands tokens on in clear there; TLS-05 tries whether the mesh insists on TLS", t.Mesh)
		}
	}
	return ""
}

func withoutStandby(t target.Traits) string {
	switch {
	case t.Standalone && t.Unknown[target.TraitHA] == "":
		return "it is standalone, one pod without high availability, so that there is no other pod to take over or to route past; raft with three replicas would give that"
	case t.Replicas == 1:
		return "there is one pod, so that no other can take over; raft with three replicas would give that"
	}
	return ""
}

// Lacks says why the check is not applicable to a Vault with these traits; empty if it is.
func (c Check) Lacks(t target.Traits) string {
	for _, need := range Needs() {
		if !c.Needs.Include(need) {
			continue
		}
		if why := need.lacking(t); why != "" {
			return why
		}
	}
	return ""
}
