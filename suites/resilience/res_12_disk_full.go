package resilience

import (
	"context"
	"fmt"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault/catalog"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// fullFor is how long the disk stays full.
	fullFor = 30 * time.Second
	// fullMargin is how long after the planned end the node removes the limit itself.
	fullMargin = 20 * time.Second
)

var res12 = conformance.Check{
	ID: "RES-12", Area: area, Level: conformance.Should,
	Title: "a standby takes over when the disks are full",
	NotIn: conformance.ProfileAny,
	Assertion: "when the active Vault's data and audit disks are full, it acknowledges no writes, " +
		"another pod takes over within the budget, and Vault recovers once space is available",
	Source:   "hashicorp/vault#3725, #18943, #11949",
	Observe:  "file size limit of 0 on the active pod's processes; load through the active Service",
	Timeout:  20 * time.Minute,
	Needs:    conformance.NeedStandby,
	Breaks:   "makes disk writes of the active Vault fail",
	Lasting:  conformance.AuditGap,
	Uses:     conformance.ChaosMesh,
	Duration: 42 * time.Second,
	// The active pod steps down when its disk is full, and another pod takes over as after a kill.
	Budget: conformance.Budget{P95: 8 * time.Second, Election: 6 * time.Second},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A full disk takes Vault down",
		Impact:  "A single full volume causes an outage.",
		Fix:     "Alert on free disk space, and limit the audit logs or give them their own volume.",
	},
	Injections: conformance.Injections{Fixed: 1},
}

var _ = conformance.Assert(res12, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("filling the disks of the active Vault under load")
	var full time.Time // when the disk was confirmed full
	return runOnceWithinBudget(ctx, r, trial.Plan{
		Make: atActive(r, catalog.DiskFull, fullFor+trial.Overtime(r)+fullMargin),
		Hold: func(ctx context.Context, injected trial.ActiveFault) error {
			full = time.Now()
			return trial.FlowUntil(ctx, r, injected.At.Add(fullFor))
		},
		Outage: r.Budget,
	}, func(g Gomega, res trial.Result) {
		g.Expect(res).To(failOverToStandby())
		g.Expect(r.Traffic.Ops()).To(failClosed(r, res, full, reelected(res, res.Elected())))
	})
})

// failClosed requires that the pod acknowledged no write sent while its disk was full, until it was legitimately
// reelected. A response that names no pod is attributed to it if it arrived before another pod was active.
func failClosed(r *conformance.Case, res trial.Result, full, until time.Time) types.GomegaMatcher {
	return conformance.Matcher(func(ops []history.Op) error {
		sent := 0
		for _, op := range ops {
			called, completed := time.Unix(0, op.Call), time.Unix(0, op.Return)
			changes := op.Kind == history.Write || op.Kind == history.Append
			if !changes || called.Before(full) || called.After(res.Undone) || called.After(until) {
				continue
			}
			sent++
			own := op.Pod == res.Active || op.Pod == "" && completed.Before(res.Elected())
			if op.Outcome != history.OK || !own {
				continue
			}
			return fmt.Errorf("pod %s acknowledged a change (%s) at %s, %s after its disk was confirmed full; "+
				"it must not acknowledge changes that it cannot store (hashicorp/vault#3725)",
				res.Active, op.Kind, trial.Clock(called), trial.Round(called.Sub(full)))
		}
		if sent == 0 {
			return r.Inconclusive("cannot verify that pod %s rejects changes: none was requested while its disk was full", res.Active)
		}
		return nil
	})
}
