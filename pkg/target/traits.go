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

// Traits describes what kind of Vault a target is, based on its pods, its configuration and its cluster. A trait that
// could not be determined is empty, and Unknown has the reason.
type Traits struct {
	// Product is ProductVault or ProductOpenBao.
	Product string
	// Version is the version of the active pod, or of the first pod that responds.
	Version string
	// Storage holds the data and HAStorage the HA lock, named as in Vault's configuration: raft, consul, postgresql.
	// HAStorage is empty without high availability.
	Storage, HAStorage string
	// LockTTL is how long HAStorage keeps a lock that is not renewed, if the configuration sets it.
	LockTTL time.Duration
	// Standalone is true if Vault reports that high availability is disabled. Its only pod is then active without
	// holding a lock.
	Standalone bool
	// Seal is the type of the seal: shamir, gcpckms.
	Seal string
	// Unsealer is what unseals a restarted pod; empty if nothing is known to.
	Unsealer string
	// Unsealing is how certain that is, and UnsealEvery the longest interval of an unsealer that runs on a schedule.
	Unsealing   Unsealing
	UnsealEvery time.Duration
	// UnsealerWorkload is set if the unsealer has its own pods. UnsealerHidden means that it may, but was not found.
	UnsealerWorkload WorkloadName
	UnsealerHidden   bool
	// UnsealerWorkloads has all workloads that unseal Vault, and one that the target file describes even if it is
	// suspended or was not found.
	UnsealerWorkloads []WorkloadName
	// Deployment reports whether a Deployment runs Vault, and not a StatefulSet.
	Deployment bool
	// Bootstrap is true if vaultproof's bootstrap manages this Vault: the pods have its sidecar, or there is a key
	// store.
	Bootstrap bool
	// Replicas is the desired number of pods, and Zones the number of zones with nodes that can run them.
	Replicas, Zones int
	// Servers are the Raft servers, and Voters is the number of voters; 0 if the Raft configuration cannot be read.
	Servers []RaftServer
	Voters  int
	// PerformanceMultiplier is Raft's performance_multiplier; 0 for other storage, or if the configuration cannot be
	// read.
	PerformanceMultiplier int
	// ActiveLabel is the label that identifies the active pod; empty if the pods have none.
	ActiveLabel string
	// ActiveRoute is true if a Service selects only the active pod. See also ReadinessRoute.
	ActiveRoute bool
	// OnlyActiveReady is true if the readiness probe fails on standbys. ReadinessRoute is true if the Service for
	// clients selects all pods, and routes only to the active one for that reason.
	OnlyActiveReady, ReadinessRoute bool
	// ReadinessDelay is how long the Service may wait for the readiness probe of a new active pod. It is 0 if standbys
	// are Ready, or the Service ignores readiness.
	ReadinessDelay time.Duration
	// Fence is true if a component, such as the vaultproof sidecar, corrects the active label of a failed pod. Vault
	// itself does not (hashicorp/vault#18117).
	Fence bool
	// Entrance is true if an ingress routes external traffic to Vault by host name.
	Entrance bool
	// StandbyReads is true if standbys serve reads from their own, possibly stale, data: performance standbys, a
	// performance secondary, or OpenBao.
	StandbyReads bool
	// NamesPods is true if responses include the pod name (enable_response_header_hostname).
	NamesPods bool
	// Port is the port of the Vault API in the pods. Plaintext is true if Vault itself has TLS disabled there, even if
	// a service mesh encrypts the traffic.
	Port      int
	Plaintext bool
	// IPFamilies of the pods: IPv4, IPv6.
	IPFamilies []string
	// NoPartition explains why the pods cannot be partitioned from each other; empty if they can.
	NoPartition string
	// Mesh is the service mesh that proxies the pods' traffic, such as istio or linkerd; empty if there is none.
	Mesh string
	// PodSecurity is the Pod Security level that Vault's namespace enforces. SCC is the SecurityContextConstraints
	// object that admitted the pods on OpenShift.
	PodSecurity, SCC string

	// How has the source of each trait, and Unknown the reason why it could not be determined. Both use the Trait
	// constants as keys. A trait that is in neither has the value of its field.
	How, Unknown map[string]string
}

// The products.
const (
	ProductVault   = "vault"
	ProductOpenBao = "openbao"
)

// IsEnterprise reports whether a version that Vault reports, such as 1.21.1+ent, belongs to Vault Enterprise.
func IsEnterprise(version string) bool { return strings.Contains(version, "+ent") }

// The names of traits, in Traits.How, Traits.Unknown and the report.
const (
	traitProduct      = "product"
	TraitVersion      = "version"
	TraitStorage      = "storage"
	TraitHA           = "high availability"
	TraitServers      = "raft servers"
	TraitMultiplier   = "performance multiplier"
	TraitSeal         = "seal"
	TraitUnsealer     = "unsealer"
	traitBootstrap    = "bootstrap"
	traitReplicas     = "replicas"
	TraitZones        = "zones"
	traitActiveLabel  = "active label"
	TraitActiveRoute  = "route to the active pod"
	TraitFence        = "fence"
	TraitEntrance     = "entrance"
	traitStandbyReads = "standby reads"
	traitNamesPods    = "pod names in answers"
	traitPort         = "port"
	traitIPFamilies   = "address families"
	TraitPartitions   = "partitions"
	traitMesh         = "service mesh"
	traitPodSecurity  = "pod security"
)

// raftStorage is the type name of Vault's integrated storage.
const raftStorage = "raft"

// Raft reports whether the storage is Raft or unknown.
func (t Traits) Raft() bool { return t.Storage == raftStorage || t.Storage == "" }

// Multiplier returns PerformanceMultiplier, or Raft's default if it is unknown.
func (t Traits) Multiplier() int {
	if t.PerformanceMultiplier == 0 && t.Unknown[TraitMultiplier] != "" {
		return DefaultMultiplier
	}
	return t.PerformanceMultiplier
}

// Trait is one field of [Traits], formatted for display.
type Trait struct {
	// Name is one of the Trait constants.
	Name string
	// Value is empty if it is not known.
	Value string
	// How is the source of the value, or the reason why it is unknown.
	How string
}

// List returns all traits for display, in a fixed order. It omits those that do not apply, such as the Raft servers
// of a Vault without Raft.
func (t Traits) List() []Trait {
	var list []Trait
	for _, one := range []Trait{
		{Name: traitProduct, Value: t.Product},
		{Name: TraitVersion, Value: t.Version},
		{Name: TraitStorage, Value: t.Storage},
		{Name: TraitHA, Value: t.availability()},
		{Name: TraitServers, Value: serversText(t.Servers)},
		{Name: TraitMultiplier, Value: count(t.PerformanceMultiplier)},
		{Name: TraitSeal, Value: t.Seal},
		{Name: TraitUnsealer, Value: t.Unsealer},
		{Name: traitBootstrap, Value: yesNo(t.Bootstrap)},
		{Name: traitReplicas, Value: strconv.Itoa(t.Replicas)},
		{Name: TraitZones, Value: strconv.Itoa(t.Zones)},
		{Name: traitActiveLabel, Value: cmp.Or(t.ActiveLabel, "none")},
		{Name: TraitActiveRoute, Value: yesNo(t.ActiveRoute || t.ReadinessRoute)},
		{Name: TraitFence, Value: yesNo(t.Fence)},
		{Name: TraitEntrance, Value: yesNo(t.Entrance)},
		{Name: traitStandbyReads, Value: yesNo(t.StandbyReads)},
		{Name: traitNamesPods, Value: yesNo(t.NamesPods)},
		{Name: traitPort, Value: count(t.Port)},
		{Name: traitIPFamilies, Value: strings.Join(t.IPFamilies, ", ")},
		{Name: TraitPartitions, Value: yesNo(t.NoPartition == "")},
		{Name: traitMesh, Value: cmp.Or(t.Mesh, "none")},
		{Name: traitPodSecurity, Value: t.admission()},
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

// serversText lists the Raft servers with their addresses.
func serversText(servers []RaftServer) string {
	var names []string
	for _, s := range servers {
		name := s.ID
		if s.Address != "" {
			name += " at " + s.Address
		}
		if !s.Voter {
			name += " (non-voter)"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// count formats n, and returns "" for 0.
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

func (t *Traits) setSource(name, format string, args ...any) {
	t.How[name] = fmt.Sprintf(format, args...)
}

func (t *Traits) setUnknown(name, why string) { t.Unknown[name] = why }

// traitsCache caches the traits of a target.
type traitsCache struct {
	mu     sync.Mutex
	traits *Traits // nil until a pod has responded
}

// Traits determines what kind of Vault this is, without changing anything. The result is cached once a pod has
// responded.
func (t *Target) Traits(ctx context.Context) (Traits, error) {
	if t.cache == nil { // the Target was not created by Find
		traits, _, err := t.detectTraits(ctx)
		return traits, err
	}
	t.cache.mu.Lock()
	defer t.cache.mu.Unlock()
	if t.cache.traits != nil {
		return *t.cache.traits, nil
	}
	traits, responded, err := t.detectTraits(ctx)
	if err == nil && responded {
		t.cache.traits = &traits
	}
	return traits, err
}
