package conformance

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Capabilities is a set of cluster capabilities that a check requires in addition to the Kubernetes API. Combine them
// with |.
type Capabilities uint8

const (
	// ChaosMesh partitions networks and stops processes.
	ChaosMesh Capabilities = 1 << iota
	// KindCluster is vaultproof's own kind cluster, where nodes can be powered off and no other client is affected.
	KindCluster
	// PrivilegedPods marks a check that uses Chaos Mesh or the host network for only a part, or has a weaker fallback.
	// The unprivileged profiles exclude it, and the failover profile still runs it.
	PrivilegedPods
	// LabImage is the image that runs disposable Vault servers in a pod.
	LabImage
	// CrashProofs are the crash test results of the sidecar's build; see Options.Proofs.
	CrashProofs
)

// missingCapabilities maps each capability that the cluster lacks to the reason.
type missingCapabilities map[Capabilities]string

// reason returns why a check that uses these capabilities cannot run, or "" if it can.
func (m missingCapabilities) reason(uses Capabilities) string {
	for _, one := range []Capabilities{KindCluster, ChaosMesh} {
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
func (s *session) isKindCluster(ctx context.Context) (bool, error) {
	if s.opts.Power == nil {
		return false, nil
	}
	nodes, err := s.target.Nodes(ctx)
	notKind := func(n corev1.Node) bool { return !strings.HasPrefix(n.Spec.ProviderID, "kind://") }
	if err != nil || len(nodes) == 0 || slices.ContainsFunc(nodes, notKind) {
		return false, err
	}
	if _, err := s.opts.Power.State(ctx, nodes[0].Name); err != nil {
		slog.Warn("this is not the kind cluster that vaultproof created, so the run treats it as yours", "reason", err.Error())
		return false, nil
	}
	return true, nil
}

// detectCapabilities detects whether this is the kind cluster and a test Vault and, for the profile failover, which
// capabilities the cluster lacks.
func (s *session) detectCapabilities(ctx context.Context) (err error) {
	s.onKind, err = s.isKindCluster(ctx)
	if err != nil {
		return err
	}
	s.testVault, err = s.createdForTesting(ctx)
	if err != nil {
		return err
	}
	if !s.failover {
		return nil
	}
	s.lacking = missingCapabilities{}
	if !s.onKind {
		s.lacking[KindCluster] = needsKind
	}
	why, err := withoutChaosMesh(ctx, s.target, s.faults)
	if why != "" {
		s.lacking[ChaosMesh] = "this fault requires Chaos Mesh, and " + why
		s.faults.WithoutChaosMesh = true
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
func (s *session) skipIfUnsupported(id string, err error) error {
	why := s.lacking[ChaosMesh]
	if why == "" || !fault.NeedsChaosMesh(err) {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.neededChaosMesh = append(s.neededChaosMesh, id)
	return notApplicableError{why}
}

// leftOut returns the selected checks that require a missing capability, grouped by reason.
func (s *session) leftOut() (groups []report.LeftOut) {
	for _, c := range Checks() {
		why := s.lacking.reason(c.Uses)
		if slices.Contains(s.neededChaosMesh, c.ID) {
			why = s.lacking[ChaosMesh]
		} else if why != s.outOfScope(c) { // the check would not apply even with the capability
			continue
		}
		if why != "" && slices.Contains(s.selected, c.ID) {
			groups = withLeftOut(groups, c.ID, why)
		}
	}
	slices.SortFunc(groups, func(a, b report.LeftOut) int { return strings.Compare(a.Reason, b.Reason) })
	return groups
}
