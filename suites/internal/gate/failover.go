package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

// Kind configures the step that runs the new manifests on the kind cluster.
type Kind struct {
	// Manifests are the new manifests. Namespace selects one of several Vaults in them.
	Manifests *manifest.Set
	Namespace string
	// Certify runs all failover checks. Without it, only the nodes are drained.
	Certify bool
	// Kubernetes is the minor version that the node pool is upgraded to; empty if that does not change.
	Kubernetes string
	// Run deploys the manifests and runs checks of the profile failover. An error means that there is no report.
	Run func(context.Context, KindRun) (*report.Report, error)
}

// KindRun describes the run that the gate requests from [Kind.Run].
type KindRun struct {
	// Checks is empty for the entire profile.
	Checks []string
	// VaultVersion replaces the version in the manifests, unless it is empty.
	VaultVersion string
}

// drainChecks drain the nodes of a Vault with a Raft quorum, and of any other.
var drainChecks = []string{drainCheckID, "RES-15"}

// eitherDrain selects drainChecks with one pattern. Only one of them applies to a Vault, and a run is inconclusive if a
// check that it selects by ID does not.
var eitherDrain = []string{"RES-[01][35]", "!RES-05", "!RES-13"}

// writesCheckID verifies the writes that Vault acknowledged during the faults.
const writesCheckID = "RES-10"

// The checks that stand for the step on kind.
var (
	failoverStep = report.UpgradeCheck("upgrade-failover", "the failover checks on kind produce a result", "", "")
	drainStep    = report.UpgradeCheck("upgrade-drains", "the nodes are drained on the new version of Kubernetes", "", "")
)

const failoverScope = "routing to the active pod and re-unsealing after a restart were not tested"

// testOnKind runs the new manifests, unless the gate already has its answer.
func (g *gate) testOnKind(ctx context.Context) {
	switch {
	case g.Rollout != nil:
		g.notChecked(failoverScope + " with faults: replace --rollout with --certify")
		return
	case g.Kind == nil:
		g.notChecked(failoverScope + ": add --certify, with --manifests")
		return
	case g.blocked():
		g.notChecked(failoverScope + ", because the change already fails")
		return
	case g.report.Broken != "" || ctx.Err() != nil:
		g.notChecked(failoverScope + ", because an earlier step did not complete")
		return
	}
	var request KindRun
	if !g.Kind.Certify {
		request.Checks = append(slices.Clone(eitherDrain), writesCheckID)
		g.notChecked("faults other than node drains: add --certify")
	}
	tested, err := g.runOnKind(ctx, request)
	if err != nil {
		g.noResult(failoverStep, fmt.Errorf("the manifests did not run on kind: %s", errortext.Why(err)))
		g.notChecked(failoverScope)
		return
	}
	g.addFailover(tested)
	g.addFailoverLimits(tested)
	if g.Kind.Kubernetes != "" {
		g.requireDrains(tested)
	}
}

// runOnKind runs the manifests with the version of Vault that the other steps test.
func (g *gate) runOnKind(ctx context.Context, request KindRun) (*report.Report, error) {
	if to := g.Check.To; to != "" && to != g.Manifests.Upgrade.To && to != g.Manifests.Upgrade.Image {
		_, tag := kube.SplitTag(to)
		parsed, err := version.ParseGeneric(g.report.Upgrade.To) // the check reads it from an image, if it ran
		if err != nil {
			parsed, err = version.ParseGeneric(tag)
		}
		if err != nil {
			return nil, fmt.Errorf("the version of Vault in %s is unknown", to)
		}
		request.VaultVersion = parsed.String()
	}
	slog.Info("testing the new manifests on the kind cluster")
	return g.Kind.Run(ctx, request)
}

// addFailover adds the results of a run on kind, so that they have the same effect on the verdict as in that run.
func (g *gate) addFailover(tested *report.Report) {
	r := g.report
	for _, c := range tested.Checks {
		notChosen := len(tested.Chosen) > 0 && !slices.Contains(tested.Chosen, c.ID)
		if notChosen || c.Outcome() == report.NotApplicable {
			continue
		}
		// The gate requires no ID, because a warning of lint can have the same one.
		if slices.Contains(tested.Required, c.ID) || len(tested.Chosen) > 0 {
			c.Level = report.Must
		}
		r.Checks = append(r.Checks, c)
	}
	r.Faults, r.Promises, r.Substitutions, r.Seed = tested.Faults, tested.Promises, tested.Substitutions, tested.Seed
	r.Upgrade.Failover = &report.UpgradeFailover{
		RunID: tested.RunID, Kubernetes: tested.Target.KubernetesVersion, VaultVersion: tested.Target.VaultVersion,
	}
	// The run may have failed for a reason that no check shows, such as an interruption, or have left out faults.
	passed := tested.Verdict == report.Certified || tested.Verdict == report.VerdictPassed && len(tested.Chosen) > 0
	if tested.Broken != "" || !passed && report.ExitCode(g.verdict()) == 0 {
		g.noResult(failoverStep, errors.New("on kind: "+cmp.Or(tested.Broken, cmp.Or(tested.Reasons...))))
	}
}

// addFailoverLimits lists what a run on kind does not prove.
func (g *gate) addFailoverLimits(tested *report.Report) {
	for _, left := range tested.LeftOut {
		g.notChecked("%s: %s", english.List(left.Checks), left.Reason)
	}
	for _, p := range tested.Promises {
		if p.Status == report.NotVerified {
			g.notChecked("the %s promise on kind: %s", p.Name, p.Text)
		}
	}
	if n := len(tested.Substitutions); n > 0 {
		g.notChecked("what differs on kind, such as your nodes, volumes and key service: %s lists %s",
			report.FailoverFile, english.Count(n, "substitution"))
	}
}

// requireDrains keeps a run that drained no node from approving a node pool's upgrade.
func (g *gate) requireDrains(tested *report.Report) {
	g.notChecked("the upgrade of your own control plane and nodes, their add-ons, and moving a volume to another node")
	drained := slices.ContainsFunc(tested.Faults, func(f report.Fault) bool {
		return f.Kind == (&fault.NodeDrain{}).Kind() && f.Witnessed()
	})
	switch {
	case drained:
		g.report.Checks = append(g.report.Checks, drainStep)
	case report.ExitCode(g.verdict()) == 0: // otherwise a check has the reason
		var reasons []string
		for _, c := range tested.Checks {
			if slices.Contains(drainChecks, c.ID) {
				reasons = append(reasons, c.ID+": "+c.Reason)
			}
		}
		g.noResult(drainStep, fmt.Errorf("no node was drained (%s)", strings.Join(reasons, "; ")))
	}
}
