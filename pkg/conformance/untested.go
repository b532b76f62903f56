package conformance

import (
	"slices"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// untestedFaults groups the faults that can happen to this Vault and are not tested, by the step that adds them. It
// returns nil if no fault is selected.
func (s *session) untestedFaults(tested func(id string) bool) (groups []report.LeftOut) {
	if !slices.ContainsFunc(s.selected, isChaos) {
		return nil
	}
	covered := map[string]bool{"": true} // by name, because checks can share a fault
	for _, c := range Checks() {
		covered[report.FaultName(c.ID)] = covered[report.FaultName(c.ID)] || tested(c.ID)
	}
	for _, c := range Checks() {
		impossible := Check{Needs: c.Needs &^ (c.MeasuredWithout | needsToInject)}.Lacks(s.traits) != ""
		if !covered[report.FaultName(c.ID)] && !impossible {
			groups = withLeftOut(groups, c.ID, s.stepToInject(lookup(c.ID)))
		}
	}
	return groups
}

// needsToInject are the needs without which a fault can still happen to a Vault, but a run cannot inject it.
const needsToInject = NeedZones | NeedPartition

// stepToInject returns how to add a fault that the run does not inject, or why that is not possible.
func (s *session) stepToInject(c registered) string {
	const failover = "`vaultproof failover"
	id, obstacle := c.check.ID, Check{Needs: c.check.Needs & needsToInject}.Lacks(s.traits)
	switch {
	case obstacle != "":
		return obstacle
	case c.check.Uses&KindCluster != 0 && !s.onKind:
		return "Run " + failover + " --manifests FILE`, which uses kind"
	case c.check.ExactIDOnly && (!slices.Contains(s.selected, id) || !s.onKind && !s.requested(c.check)):
		return "Run " + failover + " --run-checks " + id + "`"
	case s.lacking.reason(c.check.Uses) != "", slices.Contains(s.neededChaosMesh, id):
		return "Install Chaos Mesh, and apply the roles that `vaultproof setup failover --chaos-mesh` prints"
	case !slices.Contains(s.selected, id) && len(s.opts.RunChecks) > 0:
		return "Run " + failover + "` without --run-checks"
	case !slices.Contains(s.selected, id), s.outOfScope(c.check) != "":
		return "Run " + failover + "`"
	case s.lacksUnsealer(c):
		_, why := s.whyNoUnsealer()
		return why
	case s.lastingOf(c)&restartedOnlyPod != 0 && !s.permits(restartedOnlyPod):
		return "Back up the data and the unseal keys, and pass --restart-only-pod"
	}
	return "Their checks were selected, but injected no fault: the page has the reasons"
}
