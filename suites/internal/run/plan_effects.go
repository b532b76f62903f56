package run

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// restartedOnlyPod follows from the Vault and the check's disruption, so no check declares it; see lastingOf.
const restartedOnlyPod conformance.Lasting = 1 << 7

// lastingEffect describes one Lasting.
type lastingEffect struct {
	effect conformance.Lasting
	what   string
	// flag is the consent without which the check is skipped.
	flag string
}

var lastingEffects = []lastingEffect{
	{conformance.ReplacedVolume, "the data volume of one standby is deleted and replaced", "--replace-volume"},
	{conformance.RenewedCertificate, "Vault's certificate and private key are replaced", "--renew-certificate"},
	{restartedOnlyPod, "the only pod is restarted and may not return", "--restart-only-pod"},
	{conformance.NewAuditSalt, "audit devices are disabled and get a new salt, so sys/audit-hash no longer matches their earlier records", ""},
	{conformance.AuditGap, "an audit file lacks the records of the requests during the fault", ""},
	{conformance.TenantEntities, "the logins of the test tenants leave entities in Vault", ""},
	{conformance.ProbeEntities, "each login probe leaves the entity of its ServiceAccount in Vault", ""},
}

// permits reports whether the run may cause all of the effects.
func (pl *planner) permits(effects conformance.Lasting) bool { return effects&pl.forbidden() == 0 }

// lastingOf returns the effects of a check on this Vault. A custom check can delete a pod with its own client, so
// fault.Env.Decide alone would not protect the only pod.
func (pl *planner) lastingOf(c registered) conformance.Lasting {
	if pl.runsGameDay(c.Check.ID) { // no named fault fills a disk
		c.Check.Lasting &^= conformance.AuditGap
	}
	if pl.traits.Replicas == 1 && c.Disruption(pl.traits) != "" && !c.Check.KeepsVaultRunning {
		return c.Check.Lasting | restartedOnlyPod
	}
	return c.Check.Lasting
}

// lacksConsent returns why a check is skipped, or "" if the run may cause its effects.
func (pl *planner) lacksConsent(c registered) string {
	if c.Check.ID == writesCheck && !c.InjectsFault() { // without a fault, its load would prove nothing
		faults := pl.applicableFaults()
		if len(faults) > 0 && !slices.ContainsFunc(faults, func(id string) bool { return pl.lacksConsent(lookup(id)) == "" }) {
			return pl.lacksConsent(lookup(faults[0]))
		}
	}
	for _, e := range lastingEffects {
		if pl.lastingOf(c)&e.effect != 0 && e.flag != "" && !pl.permits(e.effect) {
			return fmt.Sprintf("%s, and vaultproof did not create this Vault for testing: "+
				"pass %s to allow that, or exclude the check from your profile", e.what, e.flag)
		}
	}
	return ""
}

// createdForTesting reports whether vaultproof created the target for testing: the stack or a sandbox on its own kind
// cluster, or the stack that a Go test deployed. A stack from `vaultproof deploy` elsewhere is the user's Vault.
func (in *inspector) createdForTesting(ctx context.Context) (bool, error) {
	if !in.plan.onKind && in.plan.opts.TestNamespace == "" {
		return false, nil
	}
	t := in.vault.target
	namespace, err := t.Client.CoreV1().Namespaces().Get(ctx, t.Namespace, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err): // the kubeconfig that created it may read it
		return false, nil
	case err != nil:
		return false, fmt.Errorf("reading namespace %s: %w", t.Namespace, err)
	case !in.plan.onKind:
		return namespace.UID == in.plan.opts.TestNamespace, nil
	case namespace.Labels[target.SandboxLabel] != "":
		return true, nil
	case t.StatefulSet == "":
		return false, nil
	}
	set, err := t.Client.AppsV1().StatefulSets(t.Namespace).Get(ctx, t.StatefulSet, metav1.GetOptions{})
	if err != nil {
		return false, fmt.Errorf("reading %s: %w", t.Workload(), err)
	}
	return kube.Managed(set), nil
}

// addLasting adds the lasting effects of the checks that will run, and of the run itself, to its plan.
func (pl *planner) addLasting(p *Plan, running []registered) {
	disrupts := len(p.Disruptions) > 0
	for _, e := range lastingEffects {
		var ids []string
		for _, c := range running {
			if pl.lastingOf(c)&e.effect != 0 {
				ids = append(ids, c.Check.ID)
			}
		}
		checks := strings.Join(ids, ", ")
		switch {
		case e.effect == conformance.ProbeEntities && !pl.access.loginProbes, e.effect == conformance.TenantEntities && !pl.hasTenants():
		case e.effect == conformance.ProbeEntities && disrupts: // they also run around each disruption
			p.Lasting = append(p.Lasting, e.what)
		case len(ids) == 0:
		case pl.permits(e.effect):
			p.Lasting = append(p.Lasting, e.what+" ("+checks+")")
		default:
			p.Notes = append(p.Notes, checks+" omits the step in which "+e.what+": vaultproof did not create this Vault for testing.")
		}
	}
	if disrupts {
		p.Lasting = append(p.Lasting, "a replaced pod loses its container logs and emptyDir volumes, including any audit files there",
			"another pod may be active")
	}
	if pl.access.writes {
		startsPods := slices.ContainsFunc(running, func(c registered) bool { return c.Kind == conformance.Chaos })
		switch {
		case pl.access.keyStore:
			p.Lasting = append(p.Lasting, "namespace "+target.SystemNamespace+" and its ServiceAccount "+target.RunnerAccount+
				" are created, unless they exist")
		case (disrupts || startsPods) && pl.access.ownNamespace:
			p.Lasting = append(p.Lasting, "namespace "+target.SystemNamespace+" is created, unless it exists")
		}
	}
	p.Lasting = append(p.Lasting, "Vault's audit devices record the run's requests")
}

// hasTenants reports whether the tenancy checks have a cluster. A run on the kind cluster creates one.
func (pl *planner) hasTenants() bool { return pl.opts.Tenants.Kubeconfig != "" || pl.onKind }

// forbidden returns the irreversible effects to which the user has not consented.
func (pl *planner) forbidden() conformance.Lasting {
	if pl.testVault {
		return 0
	}
	effects := conformance.NewAuditSalt
	if !pl.opts.ReplaceVolume {
		effects |= conformance.ReplacedVolume
	}
	if !pl.opts.RenewCertificate {
		effects |= conformance.RenewedCertificate
	}
	if !pl.opts.RestartOnlyPod {
		effects |= restartedOnlyPod
	}
	return effects
}

// untestedFaults groups the faults that can happen to this Vault and are not tested, by the step that adds them. It
// returns nil if no fault is selected. tested gets the name of a fault of --faults, or "" for any fault of the check.
func (pl *planner) untestedFaults(tested func(id, named string) bool) (groups []report.LeftOut) {
	if !slices.ContainsFunc(pl.selection(), isChaos) {
		return nil
	}
	covered := map[string]bool{"": true} // by name, because checks can share a fault
	for _, c := range conformance.Checks() {
		covered[report.FaultName(c.ID)] = covered[report.FaultName(c.ID)] || tested(c.ID, "") ||
			slices.ContainsFunc(pl.opts.GameDay.Faults, func(name string) bool {
				return conformance.NamedFaults[name].Check == c.ID && tested(gameDayCheck, name)
			})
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
	case c.Check.ExactIDOnly && (!pl.selects(id) || !pl.onKind && !pl.requested(c.Check)):
		return "Run " + failover + " --run-checks " + id + "`"
	case pl.lacking.reason(c.Check.Uses) != "", pl.lackedChaosMesh(id):
		return "Install Chaos Mesh, and apply the roles that `vaultproof setup failover --chaos-mesh` prints"
	case !pl.selects(id) && pl.runsGameDay(gameDayCheck):
		return "Run " + failover + "` without --faults"
	case !pl.selects(id) && len(pl.opts.RunChecks) > 0:
		return "Run " + failover + "` without --run-checks"
	case !pl.selects(id), pl.outOfScope(c.Check) != "":
		return "Run " + failover + "`"
	case pl.lacksUnsealer(c):
		_, why := pl.whyNoUnsealer()
		return why
	case pl.lastingOf(c)&restartedOnlyPod != 0 && !pl.permits(restartedOnlyPod):
		return "Back up the data and the unseal keys, and pass --restart-only-pod"
	}
	return "Their checks were selected, but injected no fault: the page has the reasons"
}
