package run

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/conformance/outcome"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// missingCapabilities maps each capability that the cluster lacks to the reason.
type missingCapabilities map[conformance.Capabilities]string

// reason returns why a check that uses these capabilities cannot run, or "" if it can.
func (m missingCapabilities) reason(uses conformance.Capabilities) string {
	for _, one := range []conformance.Capabilities{conformance.KindCluster, conformance.ChaosMesh} {
		if uses&one != 0 && m[one] != "" {
			return m[one]
		}
	}
	return ""
}

// needsKind is the reason for KindCluster.
const needsKind = "this fault is only injected on a kind cluster that vaultproof created (--kind-cluster)"

// isKindCluster reports whether the target runs on the kind cluster that vaultproof created. A flag that names that
// cluster must not lift the guards of another one, even if that is a kind cluster too.
func (in *inspector) isKindCluster(ctx context.Context) (bool, error) {
	if in.vault.clients.Power == nil {
		return false, nil
	}
	nodes, err := in.vault.target.Nodes(ctx)
	notKind := func(n corev1.Node) bool { return !strings.HasPrefix(n.Spec.ProviderID, "kind://") }
	if err != nil || len(nodes) == 0 || slices.ContainsFunc(nodes, notKind) {
		return false, err
	}
	if _, err := in.vault.clients.Power.State(ctx, nodes[0].Name); err != nil {
		slog.Warn("this is not the kind cluster that vaultproof created, so the run treats it as yours", "reason", err.Error())
		return false, nil
	}
	return true, nil
}

// detectCapabilities detects whether this is the kind cluster and a test Vault and, for the profile failover, which
// capabilities the cluster lacks.
func (in *inspector) detectCapabilities(ctx context.Context) (err error) {
	in.plan.hasPower = in.vault.clients.Power != nil
	in.plan.onKind, err = in.isKindCluster(ctx)
	if err != nil {
		return err
	}
	in.plan.testVault, err = in.createdForTesting(ctx)
	if err != nil {
		return err
	}
	if !in.plan.failover {
		return nil
	}
	in.plan.lacking = missingCapabilities{}
	if !in.plan.onKind {
		in.plan.lacking[conformance.KindCluster] = needsKind
	}
	why, err := withoutChaosMesh(ctx, in.vault.target, in.vault.Faults)
	if why != "" {
		in.plan.lacking[conformance.ChaosMesh] = "this fault requires Chaos Mesh, and " + why
		in.vault.Faults.WithoutChaosMesh = true
	}
	return err
}

// withoutChaosMesh returns why Chaos Mesh cannot be used on Vault's pods, or "" if it can.
func withoutChaosMesh(ctx context.Context, t *target.Target, faults *fault.Env) (string, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return "", err
	}
	for _, p := range pods {
		switch err := faults.ChaosMeshOn(ctx, p.Spec.NodeName); {
		case p.Spec.NodeName == "":
		case fault.NeedsChaosMesh(err):
			return "its daemon does not run on node " + p.Spec.NodeName, nil
		case err != nil:
			return "", err
		}
	}
	var needed []target.Permission
	for _, resource := range []string{"podchaos", "networkchaos"} {
		needed = append(needed, target.Permission{Verb: "create", Group: "chaos-mesh.org", Resource: resource, Namespace: t.Namespace})
	}
	missing, err := t.Missing(ctx, needed)
	if err != nil || len(missing) == 0 {
		return "", err
	}
	return fmt.Sprintf("the kubeconfig user lacks permission to %s", missing[0]), nil
}

// skipIfUnsupported omits a check whose fault requires Chaos Mesh because the Kubernetes API fallback failed.
func (pl *planner) skipIfUnsupported(id string, err error) error {
	why := pl.lacking[conformance.ChaosMesh]
	if why == "" || !fault.NeedsChaosMesh(err) {
		return err
	}
	pl.neededChaosMesh.Store(id, true)
	return outcome.NotApplicable{Reason: why}
}

// leftOut returns the selected checks that require a missing capability, grouped by reason.
func (pl *planner) leftOut() (groups []report.LeftOut) {
	for _, c := range conformance.Checks() {
		why := pl.lacking.reason(c.Uses)
		if pl.lackedChaosMesh(c.ID) {
			why = pl.lacking[conformance.ChaosMesh]
		} else if pl.lacksOnlyPartitions(c) {
			why = pl.outOfScope(c)
		} else if why != pl.outOfScope(c) { // the check would not apply even with the capability
			continue
		}
		if why != "" && pl.selects(c.ID) {
			groups = withLeftOut(groups, c.ID, why)
		}
	}
	for i := range groups { // no user's cluster is the kind cluster, so its faults cannot be a condition
		groups[i].Required = groups[i].Reason != needsKind
	}
	slices.SortFunc(groups, func(a, b report.LeftOut) int { return strings.Compare(a.Reason, b.Reason) })
	return groups
}

// lacksOnlyPartitions reports whether a check would apply if the run could partition Vault's pods.
func (pl *planner) lacksOnlyPartitions(c conformance.Check) bool {
	others := conformance.Check{Needs: c.Needs &^ (c.MeasuredWithout | conformance.NeedPartition)}
	return c.Needs.Include(conformance.NeedPartition) && pl.traits.NoPartition != "" && others.Lacks(pl.traits) == ""
}

func (pl *planner) lackedChaosMesh(id string) bool {
	_, lacked := pl.neededChaosMesh.Load(id)
	return lacked
}
