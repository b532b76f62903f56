package monitoring

import (
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testalerts"
)

func stock(t *testing.T) testalerts.Rules { return testalerts.Parse(t, read(t, RulesFile)) }

// A rolling update, a handover, sequential restarts and an idle fleet do not fire any alert.
func TestPlannedOperationsDoNotAlert(t *testing.T) {
	handover := healthyFleet(300)
	handover.active = append(handover.active, turn{120, "vault-0"}, turn{180, "vault-1"})
	reelected := healthyFleet(300)
	reelected.active = append(reelected.active, turn{120, ""}, turn{123, "vault-1"})
	for name, f := range map[string]fleet{
		"nothing":              healthyFleet(300),
		"two handovers":        handover,
		"an election":          reelected,
		"restarts one by one":  restarts(),
		"an update":            rollout(5),
		"an update that pulls": rollout(30),
		"a slow update":        rollout(50),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			NewWithT(t).Expect(f.fires(t, stock(t))).To(Succeed())
		})
	}
}

// Each failure fires the expected alerts and no others.
func TestFailuresAlert(t *testing.T) {
	lost := healthyFleet(600)
	lost.active = append(lost.active, turn{123, "vault-0"})
	lost.pods["vault-2"] = append(lost.pods["vault-2"], stage{120, found{address: address(2, 0), slow: true}})
	all := healthyFleet(400)
	all.active = append(all.active, turn{120, ""})
	for pod, stages := range all.pods {
		all.pods[pod] = append(stages, stage{120, found{address: stages[0].address, slow: true}})
	}
	sealed := healthyFleet(600)
	sealed.pods["vault-1"] = append(sealed.pods["vault-1"], stage{120, healthy(address(1, 0), sealedVault)})
	hung := healthyFleet(600)
	hung.pods["vault-1"] = append(hung.pods["vault-1"], stage{120, healthy(address(1, 0), silentVault)})
	leaderless := healthyFleet(300)
	leaderless.active = append(leaderless.active, turn{120, ""})
	stuck := healthyFleet(600)
	stuck.pods["vault-1"] = append(stuck.pods["vault-1"], stage{120, found{}}, stage{123, found{address: address(1, 1)}})
	for name, c := range map[string]struct {
		fleet fleet
		want  string
	}{
		"the active pod's node is off": {lost, "VaultPodUnreachable VaultQuorumAtRisk"},
		"every node is off":            {all, "VaultNoActive VaultPodUnreachable"},
		"a pod stays sealed":           {sealed, "VaultNotReady VaultQuorumAtRisk VaultSealed"},
		"a Vault hangs":                {hung, "VaultNotReady VaultQuorumAtRisk VaultSilent"},
		"no pod is elected":            {leaderless, "VaultNoActive"},
		"a new pod does not start":     {stuck, "VaultPodUnreachable VaultQuorumAtRisk"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			NewWithT(t).Expect(c.fleet.fires(t, stock(t), strings.Fields(c.want)...)).To(Succeed())
		})
	}
}

// The positive control: the simulation detects rules that fire too early, or that count a pod twice after its address
// changes.
func TestShortWaitsCauseFalseAlerts(t *testing.T) {
	t.Parallel()
	g, rules := NewWithT(t), stock(t)
	for i, rule := range rules {
		if rule.For != "" {
			rules[i].For = min(duration(t, rule.For), 30*time.Second).String()
		}
	}
	err := rollout(30).fires(t, rules)
	for _, want := range []string{"VaultPodUnreachable", "VaultQuorumAtRisk", "VaultSilent"} {
		g.Expect(err).To(MatchError(ContainSubstring(`alertname="%s"`, want)), "with waits of 30 s, an update fires it")
	}
	byAddress := testalerts.Rules{{
		Alert: "ByAddress", For: "5m", Expr: `2 * (count(vaultproof_vault_up == 1) - 1) <= count(max_over_time(up{job="vault-sidecar"}[1h]))`,
	}}
	g.Expect(rollout(5).fires(t, byAddress, "ByAddress")).To(Succeed(), "the simulated pods must get new addresses")
}
