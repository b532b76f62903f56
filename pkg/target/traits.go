package target

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Traits is what kind of Vault a target is: what its pods answer, and what its configuration and
// its cluster say. A trait that could not be learnt is empty, and Unknown says why.
type Traits struct {
	// Product is ProductVault or ProductOpenBao.
	Product string
	// Version of the active pod, or of the first that answers.
	Version string
	// Storage keeps the data, HAStorage the lock of the active pod, by their names in Vault's
	// configuration: raft, consul, postgresql. HAStorage is empty if there is no high availability.
	Storage, HAStorage string
	// LockTTL is for how long HAStorage keeps a lock that nobody renews, if its configuration says so.
	LockTTL time.Duration
	// Standalone reports whether Vault says that it has no high availability: its only pod is active
	// though it holds no lock.
	Standalone bool
	// Seal is the type of the seal: shamir, gcpckms.
	Seal string
	// Unsealer opens a pod that restarts; empty if nobody is known to.
	Unsealer string
	// Unsealing is how certain that is, and UnsealEvery the longest interval of an unsealer that runs on a schedule.
	Unsealing   Unsealing
	UnsealEvery time.Duration
	// Deployment reports whether a Deployment runs Vault, and not a StatefulSet.
	Deployment bool
	// Bootstrap reports whether vaultproof's own bootstrap looks after this Vault: its sidecar is in the
	// pods, or there is custody for it.
	Bootstrap bool
	// Replicas is how many pods there should be, Zones in how many zones there are nodes for them.
	Replicas, Zones int
	// Servers are raft's, and Voters is how many of them vote; 0 if that cannot be read.
	Servers []RaftServer
	Voters  int
	// PerformanceMultiplier is raft's; 0 for another storage, or if the configuration cannot be read.
	PerformanceMultiplier int
	// ActiveLabel is the label by which the active pod is known; empty if pods bear none.
	ActiveLabel string
	// ActiveRoute reports whether a Service leads to the active pod alone.
	ActiveRoute bool
	// Fence reports whether somebody corrects the label of a pod that can no longer do so itself, as
	// our sidecar does. Vault alone does not (hashicorp/vault#18117).
	Fence bool
	// Entrance reports whether there is a way in from outside the cluster that routes by host name.
	Entrance bool
	// StandbyReads reports whether standbys answer reads with data of their own, which may be old:
	// performance standbys, a performance secondary, OpenBao.
	StandbyReads bool
	// NamesPods reports whether answers bear the name of the pod (enable_response_header_hostname).
	NamesPods bool
	// Port is where Vault's API listens in the pods, and Plaintext reports whether Vault itself has TLS
	// off there: a service mesh may have it on in front of it.
	Port      int
	Plaintext bool
	// IPFamilies of the pods: IPv4, IPv6.
	IPFamilies []string
	// NoPartition is why pods cannot be cut off from each other to see what they do then; empty if they
	// can.
	NoPartition string
	// Mesh is the service mesh whose proxy stands before the pods: istio, linkerd; empty without one.
	Mesh string
	// PodSecurity is the level that Vault's namespace enforces, SCC the SecurityContextConstraints that
	// let the pods in on OpenShift.
	PodSecurity, SCC string

	// How says of each trait where it was learnt, Unknown why it was not, both by the names below. What
	// is in neither is as its field says.
	How, Unknown map[string]string
}

// The products.
const (
	ProductVault   = "vault"
	ProductOpenBao = "openbao"
)

// IsEnterprise reports whether a version that Vault says, such as 1.21.1+ent, is one of Vault Enterprise.
func IsEnterprise(version string) bool { return strings.Contains(version, "+ent") }

// The names of traits, in Traits.How, Traits.Unknown and the report.
const (
	TraitProduct      = "product"
	TraitVersion      = "version"
	TraitStorage      = "storage"
	TraitHA           = "high availability"
	TraitServers      = "raft servers"
	TraitMultiplier   = "performance multiplier"
	TraitSeal         = "seal"
	TraitUnsealer     = "unsealer"
	TraitBootstrap    = "bootstrap"
	TraitReplicas     = "replicas"
	TraitZones        = "zones"
	TraitActiveLabel  = "active label"
	TraitActiveRoute  = "route to the active pod"
	TraitFence        = "fence"
	TraitEntrance     = "entrance"
	TraitStandbyReads = "standby reads"
	TraitNamesPods    = "pod names in answers"
	TraitPort         = "port"
	TraitIPFamilies   = "address families"
	TraitPartitions   = "partitions"
	TraitMesh         = "service mesh"
	TraitPodSecurity  = "pod security"
)

// raftStorage is what Vault calls its own storage.
const raftStorage = "raft"

// Raft reports whether raft keeps the data, or what it is kept in is not known.
func (t Traits) Raft() bool { return t.Storage == raftStorage || t.Storage == "" }

// Multiplier is PerformanceMultiplier, or raft's default while that is not known.
func (t Traits) Multiplier() int {
	if t.PerformanceMultiplier == 0 && t.Unknown[TraitMultiplier] != "" {
		return defaultMultiplier
	}
	return t.PerformanceMultiplier
}

// Trait is one of Traits in words.
type Trait struct {
	// Name is one of the constants.
	Name string
	// Value is empty if it is not known.
	Value string
	// How it was learnt, or why it was not.
	How string
}

// List is all traits in words, in a fixed order. What makes no sense for this Vault, such as raft's
// servers where there is no raft, is left out.
func (t Traits) List() []Trait {
	var list []Trait
	for _, one := range []Trait{
		{Name: TraitProduct, Value: t.Product},
		{Name: TraitVersion, Value: t.Version},
		{Name: TraitStorage, Value: t.Storage},
		{Name: TraitHA, Value: t.availability()},
		{Name: TraitServers, Value: serversText(t.Servers)},
		{Name: TraitMultiplier, Value: count(t.PerformanceMultiplier)},
		{Name: TraitSeal, Value: t.Seal},
		{Name: TraitUnsealer, Value: t.Unsealer},
		{Name: TraitBootstrap, Value: yesNo(t.Bootstrap)},
		{Name: TraitReplicas, Value: strconv.Itoa(t.Replicas)},
		{Name: TraitZones, Value: strconv.Itoa(t.Zones)},
		{Name: TraitActiveLabel, Value: cmp.Or(t.ActiveLabel, "none")},
		{Name: TraitActiveRoute, Value: yesNo(t.ActiveRoute)},
		{Name: TraitFence, Value: yesNo(t.Fence)},
		{Name: TraitEntrance, Value: yesNo(t.Entrance)},
		{Name: TraitStandbyReads, Value: yesNo(t.StandbyReads)},
		{Name: TraitNamesPods, Value: yesNo(t.NamesPods)},
		{Name: TraitPort, Value: count(t.Port)},
		{Name: TraitIPFamilies, Value: strings.Join(t.IPFamilies, ", ")},
		{Name: TraitPartitions, Value: yesNo(t.NoPartition == "")},
		{Name: TraitMesh, Value: cmp.Or(t.Mesh, "none")},
		{Name: TraitPodSecurity, Value: t.admission()},
	} {
		one.How = t.How[one.Name]
		if why, unknown := t.Unknown[one.Name]; unknown {
			one.Value, one.How = "", why
		}
		if one.Value != "" || one.How != "" {
			list = append(list, one)
		}
	}
	return list
}

func (t Traits) availability() string {
	switch {
	case t.Standalone:
		return "none, it is standalone"
	case t.Lock().Life > 0:
		return fmt.Sprintf("by %s, which keeps the lock of a dead pod for up to %s", t.HAStorage, t.Lock().Life)
	case t.HAStorage != "":
		return "by " + t.HAStorage
	default:
		return "yes"
	}
}

func (t Traits) admission() string {
	switch {
	case t.SCC != "":
		return "SecurityContextConstraints " + t.SCC
	case t.PodSecurity != "":
		return t.PodSecurity + " is enforced"
	default:
		return "none is enforced"
	}
}

// serversText names raft's servers, with the address of each.
func serversText(servers []RaftServer) string {
	var names []string
	for _, s := range servers {
		name := s.ID
		if s.Address != "" {
			name += " at " + s.Address
		}
		if !s.Voter {
			name += " (no vote)"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// count is empty for 0.
func count(n int) string {
	if n == 0 {
		return ""
	}
	return strconv.Itoa(n)
}

func yesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

func (t *Traits) from(name, format string, args ...any) { t.How[name] = fmt.Sprintf(format, args...) }

func (t *Traits) notKnown(name, why string) { t.Unknown[name] = why }

// traitsCache keeps the traits of a target.
type traitsCache struct {
	mu     sync.Mutex
	traits *Traits // nil until a pod has answered
}

// Traits learns what kind of Vault this is. It only reads, and asks once: as soon as a pod has
// answered, later calls return the same.
func (t *Target) Traits(ctx context.Context) (Traits, error) {
	if t.cache == nil { // it was made without Find
		traits, _, err := t.learn(ctx)
		return traits, err
	}
	t.cache.mu.Lock()
	defer t.cache.mu.Unlock()
	if t.cache.traits != nil {
		return *t.cache.traits, nil
	}
	traits, answered, err := t.learn(ctx)
	if err == nil && answered {
		t.cache.traits = &traits
	}
	return traits, err
}
