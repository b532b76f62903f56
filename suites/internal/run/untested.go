package run

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
)

// untestedFaults groups the faults that can happen to this Vault and are not tested, by the step that adds them. It
// returns nil if no fault is selected.
func (pl *planner) untestedFaults(tested func(id string) bool) (groups []report.LeftOut) {
	if !slices.ContainsFunc(pl.selected, isChaos) {
		return nil
	}
	covered := map[string]bool{"": true} // by name, because checks can share a fault
	for _, c := range conformance.Checks() {
		covered[report.FaultName(c.ID)] = covered[report.FaultName(c.ID)] || tested(c.ID)
	}
	for _, c := range conformance.Checks() {
		impossible := conformance.Check{Needs: c.Needs &^ (c.MeasuredWithout | needsToInject)}.Lacks(pl.traits) != ""
		if !covered[report.FaultName(c.ID)] && !impossible {
			groups = withLeftOut(groups, c.ID, pl.stepToInject(lookup(c.ID)))
		}
	}
	return groups
}

// needsToInject are the needs without which a fault can still happen to a Vault, but a run cannot inject it.
const needsToInject = conformance.NeedZones | conformance.NeedPartition

// stepToInject returns how to add a fault that the run does not inject, or why that is not possible.
func (pl *planner) stepToInject(c registered) string {
	const failover = "`vaultproof failover"
	id, obstacle := c.Check.ID, conformance.Check{Needs: c.Check.Needs & needsToInject}.Lacks(pl.traits)
	switch {
	case obstacle != "":
		return obstacle
	case c.Check.Uses&conformance.KindCluster != 0 && !pl.onKind:
		return "Run " + failover + " --manifests FILE`, which uses kind"
	case c.Check.ExactIDOnly && (!slices.Contains(pl.selected, id) || !pl.onKind && !pl.requested(c.Check)):
		return "Run " + failover + " --run-checks " + id + "`"
	case pl.lacking.reason(c.Check.Uses) != "", pl.lackedChaosMesh(id):
		return "Install Chaos Mesh, and apply the roles that `vaultproof setup failover --chaos-mesh` prints"
	case !slices.Contains(pl.selected, id) && len(pl.opts.RunChecks) > 0:
		return "Run " + failover + "` without --run-checks"
	case !slices.Contains(pl.selected, id), pl.outOfScope(c.Check) != "":
		return "Run " + failover + "`"
	case pl.lacksUnsealer(c):
		_, why := pl.whyNoUnsealer()
		return why
	case pl.lastingOf(c)&restartedOnlyPod != 0 && !pl.permits(restartedOnlyPod):
		return "Back up the data and the unseal keys, and pass --restart-only-pod"
	}
	return "Their checks were selected, but injected no fault: the page has the reasons"
}
