package target

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// traitsOf derives the traits from the evidence.
func (t *Target) traitsOf(e evidence) Traits {
	traits := Traits{How: map[string]string{}, Unknown: map[string]string{}}
	t.detectProduct(&traits, e)
	t.detectStorage(&traits, e)
	t.detectAvailability(&traits, e)
	detectLock(&traits, e.settings)
	t.detectRaft(&traits, e)
	t.detectSeal(&traits, e)
	t.detectBootstrap(&traits)
	t.detectRoutes(&traits, e)
	t.detectReads(&traits, e)
	t.detectPlacement(&traits, e)
	return traits
}

// noResponse returns the reason why the traits that only pods report are unknown.
func (e evidence) noResponse() string {
	if len(e.unresponsive) == 0 {
		return "there is no Vault pod"
	}
	return "no pod responds: " + e.unresponsive[0]
}

func (t *Target) detectProduct(to *Traits, e evidence) {
	for _, a := range e.podResponses {
		if a.health.Version != "" {
			to.Product, to.Version = productOf(a.health), a.health.Version
			to.setSource(traitProduct, "sys/health of %s", a.pod)
			to.setSource(TraitVersion, "sys/health of %s", a.pod)
			return
		}
	}
	to.setUnknown(TraitVersion, e.noResponse())
	c := kube.Container(e.template.Spec, t.Container)
	name, _ := imageVersion(c.Image)
	for _, product := range []string{ProductOpenBao, ProductVault} {
		if strings.HasPrefix(name, product) {
			to.Product = product
			to.setSource(traitProduct, "the name of image %s; %s", c.Image, e.noResponse())
			return
		}
	}
	to.setUnknown(traitProduct, e.noResponse())
}

// productOf distinguishes OpenBao from Vault. OpenBao's versions start at 2.0, and it lacks the enterprise field that
// Vault has reported in sys/health since 1.17.
func productOf(h health) string {
	major, _, _ := strings.Cut(h.Version, ".")
	if n, err := strconv.Atoi(major); err == nil && n >= 2 && h.Enterprise == nil {
		return ProductOpenBao
	}
	return ProductVault
}

// detectStorage prefers the storage type that Vault reports, then the target file, then the configuration.
func (t *Target) detectStorage(to *Traits, e evidence) {
	for _, a := range e.podResponses {
		if a.seal.StorageType != "" {
			to.Storage = a.seal.StorageType
			to.setSource(TraitStorage, "sys/seal-status of %s", a.pod)
			return
		}
	}
	switch kind := kindOf(e.settings.Storage); {
	case t.explicit.Storage != "":
		to.Storage = t.explicit.Storage
		to.setSource(TraitStorage, "the target file")
	case kind != "":
		to.Storage = kind
		to.setSource(TraitStorage, "%s", e.settings.Storage[0].File.Name)
	default:
		to.setUnknown(TraitStorage, e.settings.lacks("exactly one storage stanza")+"; set storage in a target file")
	}
}

func (t *Target) detectAvailability(to *Traits, e evidence) {
	own := cmp.Or(e.running.haStorage, kindOf(e.settings.HAStorage))
	switch {
	case own != "":
		to.HAStorage = own
	case e.running.known, to.Storage == raftStorage, len(e.settings.Storage) > 0 && len(e.settings.HAStorage) == 0:
		to.HAStorage = to.Storage // cleared below if high availability is disabled
	}
	for _, a := range e.podResponses {
		if a.leader != nil {
			to.Standalone = !a.leader.HAEnabled
			if to.Standalone {
				to.HAStorage = ""
			}
			to.setSource(TraitHA, "sys/leader of %s", a.pod)
			return
		}
	}
	if own == "" && to.Storage != raftStorage {
		to.HAStorage = ""
		to.setUnknown(TraitHA, "no pod is unsealed")
		return
	}
	to.setSource(TraitHA, "its storage; no pod is unsealed")
}

func (t *Target) detectRaft(to *Traits, e evidence) {
	if to.Storage != raftStorage && to.HAStorage != raftStorage {
		if to.Storage == "" {
			to.setUnknown(TraitMultiplier, "its storage is not known")
		}
		return
	}
	to.Servers, to.Voters = e.servers, len(Voters(e.servers))
	if e.serversErr != nil {
		to.setUnknown(TraitServers, bounded.Sentence(e.serversErr))
	}
	n, how, err := e.settings.multiplier()
	switch {
	case t.explicit.PerformanceMultiplier != 0:
		to.PerformanceMultiplier = t.explicit.PerformanceMultiplier
		to.setSource(TraitMultiplier, "the target file")
	case err != nil:
		to.setUnknown(TraitMultiplier, err.Error()+"; set performanceMultiplier in a target file")
	default:
		to.PerformanceMultiplier = n
		to.setSource(TraitMultiplier, "%s", how)
	}
}

func (t *Target) detectSeal(to *Traits, e evidence) {
	if len(e.podResponses) == 0 {
		to.setUnknown(TraitSeal, e.noResponse())
	} else {
		to.Seal = e.podResponses[0].seal.Type
		to.setSource(TraitSeal, "sys/seal-status of %s", e.podResponses[0].pod)
	}
	t.locateUnsealer(to, e)
	to.Unsealer = t.unsealerIn(e.template.Spec)
	if to.Unsealer != "" {
		to.Unsealing = UnsealDeclared
		if to.Unsealer == t.unsealer {
			addSearchResult(to, e.unsealers)
		}
		return
	}
	if len(e.podResponses) == 0 {
		to.setUnknown(TraitUnsealer, e.noResponse())
		return
	}
	component, err := autoUnsealer(&e.podResponses[0].seal, t.otherContainers(e.template.Spec))
	switch found := e.unsealers; {
	case err == nil:
		to.Unsealer, to.Unsealing = component, UnsealDeclared
	case t.explicit.manualUnseal():
		to.Unsealing = UnsealManual
		to.setUnknown(TraitUnsealer, fmt.Sprintf("the target file sets unsealer to %q", t.explicit.Unsealer))
	case found.name != "":
		to.Unsealer, to.Unsealing = found.name, UnsealInferred
		to.UnsealEvery = found.every
		to.setSource(TraitUnsealer, "%s; only a restart confirms it", found.evidence)
	case len(found.unread) > 0:
		to.Unsealing = UnsealUnverified
		to.setUnknown(TraitUnsealer, err.Error()+"; not searched: "+strings.Join(found.unread, "; "))
	default:
		to.Unsealing = UnsealManual
		to.setUnknown(TraitUnsealer, strings.Join(append([]string{err.Error()}, found.inactive...), "; "))
	}
}

// addSearchResult adds what the cluster shows about an unsealer that the target file describes.
func addSearchResult(to *Traits, found unsealerSearch) {
	to.UnsealEvery = found.every
	switch {
	case found.name != "":
		to.setSource(TraitUnsealer, "the target file; found %s", found.name)
	case found.describedIsInactive:
		to.Unsealing = UnsealInferred // the first restart of a standby must confirm it
		to.setSource(TraitUnsealer, "the target file; %s", strings.Join(found.inactive, "; "))
	}
}

// detectBootstrap treats a Vault with a key store as managed by vaultproof even if its sidecar is missing: that is a
// defect, not a different kind of Vault.
func (t *Target) detectBootstrap(to *Traits) {
	switch {
	case t.SidecarContainer != "":
		to.Bootstrap = true
		to.setSource(traitBootstrap, "container %s", t.SidecarContainer)
	case t.Custody != nil:
		to.Bootstrap = true
		to.setSource(traitBootstrap, "the key store is available, with secrets %s-*", t.CustodyPrefix)
	}
}

func (t *Target) detectRoutes(to *Traits, e evidence) {
	to.Port, to.Plaintext = t.Port(), t.Plaintext
	to.setSource(traitPort, "%s", cmp.Or(t.listens.how, "Vault's default"))
	to.ActiveLabel, to.ActiveRoute = t.ActiveLabel, t.activeRoute
	to.OnlyActiveReady = t.standbys == podspec.StandbyNotReady && t.Replicas > 1
	to.ReadinessRoute, to.ReadinessDelay = t.routesByReadiness(), t.readinessDelay
	switch {
	case t.activeRoute:
		to.setSource(TraitActiveRoute, "Service %s", t.ActiveService)
	case to.ReadinessRoute:
		to.setSource(TraitActiveRoute, "Service %s, because only the active pod is Ready", t.ActiveService)
	case t.EmptyService != nil:
		to.setSource(TraitActiveRoute, "Service %s has no endpoints, so Service %s is used", t.EmptyService.Name, t.ActiveService)
	}
	switch component := t.fenceIn(e.template.Spec); {
	case t.explicit.Fence != "" && !meansNone(t.explicit.Fence):
		to.Fence = true
		to.setSource(TraitFence, "%s, from the target file", t.explicit.Fence)
	case component != "":
		to.Fence = true
		to.setSource(TraitFence, "container %s", component)
	}
	switch {
	case len(t.Ingress) > 0:
		to.Entrance = true
		to.setSource(TraitEntrance, "%s, from the target file", t.Ingress[0].Host)
	case len(t.hosts) > 0:
		to.Entrance = true
		to.setSource(TraitEntrance, "an Ingress for %s", t.hosts[0])
	default:
		to.setUnknown(TraitEntrance, "only Ingresses in namespace "+t.Namespace+" were searched")
	}
}

// firstStandbyReads is the first OpenBao release whose standbys serve reads locally.
var firstStandbyReads = []int{2, 5}

func (t *Target) detectReads(to *Traits, e evidence) {
	if len(e.podResponses) == 0 {
		to.setUnknown(traitStandbyReads, e.noResponse())
		to.setUnknown(traitNamesPods, e.noResponse())
		return
	}
	to.NamesPods = slices.ContainsFunc(e.podResponses, func(a podResponse) bool { return a.named })
	to.setSource(traitNamesPods, "header %s of %s", hostnameHeader, e.podResponses[0].pod)
	for _, a := range e.podResponses {
		if a.health.PerformanceStandby || a.health.PerformanceMode == "secondary" {
			to.StandbyReads = true
			to.setSource(traitStandbyReads, "sys/health of %s", a.pod)
			return
		}
	}
	switch {
	case to.Product == ProductVault || !atLeast(to.Version, firstStandbyReads):
		to.setSource(traitStandbyReads, "sys/health of %s", e.podResponses[0].pod)
	case e.running.standbyReads != nil:
		to.StandbyReads = *e.running.standbyReads
		to.setSource(traitStandbyReads, "disable_standby_reads in sys/config/state/sanitized")
	case t.explicit.StandbyReads != nil:
		to.StandbyReads = *t.explicit.StandbyReads
		to.setSource(traitStandbyReads, "the target file")
	case e.settings.Has("disable_standby_reads"):
		to.StandbyReads = !e.settings.Enabled("disable_standby_reads")
		to.setSource(traitStandbyReads, "disable_standby_reads in its configuration")
	case len(e.settings.Storage) > 0:
		to.StandbyReads = true
		to.setSource(traitStandbyReads, "the default: its configuration does not set disable_standby_reads")
	default:
		to.setUnknown(traitStandbyReads, e.settings.lacks("disable_standby_reads")+"; set standbyReads in a target file")
	}
}

// atLeast compares the first two numbers of a version.
func atLeast(version string, want []int) bool {
	parts := strings.SplitN(version, ".", 3)
	have := make([]int, 0, 2)
	for _, part := range parts[:min(2, len(parts))] {
		n, _ := strconv.Atoi(part)
		have = append(have, n)
	}
	return slices.Compare(have, want) >= 0
}
