package bootstrap

import (
	"fmt"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

var boot04 = conformance.Check{
	ID: "BOOT-04", Area: area, Level: conformance.Must, Needs: conformance.NeedBootstrap,
	Title:        "a repeated bootstrap writes nothing to the key store",
	Profiles:     conformance.ProfileSmoke,
	NotIn:        conformance.ProfileAny,
	Assertion:    "bootstrap is idempotent: on an initialized Vault it writes nothing to the key store and adds no secret version",
	Source:       "bank-vaults#235",
	Observe:      "counts the versions of every secret in the key store before and after a restarted standby runs its bootstrap",
	Timeout:      standby.BackWithin + 3*time.Minute,
	Restarts:     "deletes a standby pod, unless another check already has",
	DisruptsWith: conformance.NeedBootstrap,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "A pod restart writes to the key store again",
		Impact:  "Secrets accumulate unneeded versions, and the wrong version may be read later.",
		Fix:     "Use a released build of the sidecar, and check which secret got a new version.",
	},
}

var _ = conformance.Assert(boot04, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	requireSidecar(g, r)
	if r.Target.Custody == nil {
		return r.Inconclusive("%w: %s", target.ErrNoCustody, r.Target.CustodyReason)
	}
	r.By("restarting a standby, unless another check already has")
	restarts := standby.All(ctx, r)
	if len(restarts) == 0 {
		own, err := standby.RestartCounted(ctx, r, healthyStandbys(ctx, g, r)[0].Pod)
		if err != nil {
			return err
		}
		restarts = append(restarts, own)
	}
	restarted := restarts[0]

	r.By("comparing the secret versions before and after the restart")
	conformance.Prepare(restarted.Uncounted)
	r.Measure("restart_ms", float64(restarted.Took.Milliseconds()))
	r.Measure("custody_versions_total", float64(total(restarted.After)))
	g.Expect(restarted.After).To(haveSameVersions(restarted.Pod, restarted.Before))
	return nil
})

func total(counts map[string]int) (n int) {
	for _, c := range counts {
		n += c
	}
	return n
}

// haveSameVersions verifies that a restart did not change the number of versions of any secret in the key store.
func haveSameVersions(pod string, before map[string]int) OmegaMatcher {
	return conformance.Matcher(func(after map[string]int) error {
		if len(before) == 0 {
			return fmt.Errorf("the key store had no secrets before pod %s was restarted, so its bootstrap cannot be shown to be idempotent", pod)
		}
		var changed []string
		for _, name := range sets.List(sets.KeySet(before).Union(sets.KeySet(after))) {
			if before[name] != after[name] {
				changed = append(changed, fmt.Sprintf("%s went from %d to %d versions", name, before[name], after[name]))
			}
		}
		if len(changed) == 0 {
			return nil
		}
		return fmt.Errorf("the bootstrap of the restarted standby %s modified the key store: %s; want no change (bank-vaults#235)", pod, strings.Join(changed, ", "))
	})
}
