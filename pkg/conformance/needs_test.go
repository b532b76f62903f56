package conformance

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// whole holds the traits of a Vault that meets every need.
var whole = target.Traits{
	Storage: "raft", HAStorage: "raft", Replicas: 3, Zones: 3, PerformanceMultiplier: 1, ActiveRoute: true, Fence: true, Entrance: true, Bootstrap: true,
}

func TestNeeds(t *testing.T) {
	unknown := func(trait string) map[string]string { return map[string]string{trait: "permission denied"} }
	for need, c := range map[Need]struct {
		lack   func(*target.Traits)
		want   string // part of the reason
		unsure func(*target.Traits)
	}{
		NeedRaft:    {func(t *target.Traits) { t.Storage = "consul" }, "the storage backend is consul, not raft", func(t *target.Traits) { t.Storage = "" }},
		NeedData:    {func(t *target.Traits) { t.Storage = "postgresql" }, "outside the Vault pods", func(t *target.Traits) { t.Storage = "file" }},
		NeedStandby: {func(t *target.Traits) { t.Replicas = 1 }, "Use raft with three replicas for failover", func(t *target.Traits) { t.Standalone, t.Unknown = true, unknown(target.TraitHA) }},
		NeedActiveRoute: {func(t *target.Traits) { t.ActiveRoute = false }, "service_registration", func(t *target.Traits) {
			t.ActiveRoute, t.Unknown = false, unknown(target.TraitActiveRoute)
		}},
		NeedFence: {func(t *target.Traits) { t.Fence = false }, "a limitation of Vault itself", func(t *target.Traits) { t.Fence, t.Unknown = false, unknown(target.TraitFence) }},
		NeedEntrance: {func(t *target.Traits) { t.Entrance = false }, "set ingress in the target file", func(t *target.Traits) {
			t.Entrance, t.Unknown = false, unknown(target.TraitEntrance)
		}},
		NeedPartition: {func(t *target.Traits) { t.NoPartition = "its pods have IPv6 addresses" }, "cannot be tested: its pods have IPv6", func(t *target.Traits) {
			t.Unknown = unknown(target.TraitPartitions)
		}},
		NeedBootstrap: {func(t *target.Traits) { t.Bootstrap = false }, "the vaultproof sidecar and its key store, which this Vault does not use", func(*target.Traits) {}},
		NeedZones:     {func(t *target.Traits) { t.Zones = 2 }, "span 2 zones", func(t *target.Traits) { t.Zones, t.Unknown = 0, unknown(target.TraitZones) }},
		NeedOwnTLS:    {func(t *target.Traits) { t.Plaintext, t.Mesh = true, "istio" }, "the service mesh istio provides TLS", func(t *target.Traits) { t.Plaintext = true }},
	} {
		check := Check{Needs: need}
		if why := check.Lacks(whole); why != "" {
			t.Errorf("%b: a Vault that meets the need is reported to lack it: %s", need, why)
		}
		lacking := whole
		c.lack(&lacking)
		if why := check.Lacks(lacking); !strings.Contains(why, c.want) {
			t.Errorf("%b: %q, want %q", need, why, c.want)
		}
		unsure := whole
		c.unsure(&unsure)
		if why := check.Lacks(unsure); why != "" {
			t.Errorf("%b: an unknown trait counts as lacking: %s", need, why)
		}
	}
	standalone := whole
	standalone.Standalone, standalone.Replicas, standalone.ActiveRoute = true, 1, false
	for _, need := range []Need{NeedStandby, NeedActiveRoute} {
		if why := need.lacking(standalone); !strings.Contains(why, "Vault is standalone") {
			t.Errorf("%b of a standalone Vault: %q", need, why)
		}
	}
	for _, need := range Needs() {
		c := good()
		c.Needs = need | 1<<15
		if err := c.validate(Chaos); err == nil {
			t.Errorf("a check that needs %b was accepted", c.Needs)
		}
	}
}
