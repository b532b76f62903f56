package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/gate"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/lint/helmchart"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

const gateName = "gate"

// gateCall is the state of the command gate.
type gateCall struct {
	*upgradeCall
	opts      gate.Options
	manifests manifestFlags
	kind      gate.Kind
	base      string
	accepted  []string
	rollout   bool
}

// gateCommand returns the command gate, which is also upgrade gate.
func (c *Call) gateCommand() *cobra.Command {
	g := &gateCall{upgradeCall: &upgradeCall{Call: c}}
	job := &cobra.Command{
		Use:   gateName,
		Short: "Test an upgrade on a copy of your Vault, and answer GO or NO",
		Long: `Compare the manifests of a change, if you pass any. Then check your Vault for breaking changes, and rehearse the
upgrade and the rollback on isolated copies. Your Vault keeps running unchanged.
'vaultproof setup gate' prints the permissions that the gate requires.

The report and the rollback script are written to latest-upgrade in the artifacts directory.
With --verbose, this help also lists the less common flags.`,
		Example: `  vaultproof gate --context staging --target target.yaml --to 2.0.4
  vaultproof gate --manifests new.yaml --base old.yaml --certify
  vaultproof gate --manifests old.yaml --kubernetes-version 1.34`,
	}
	cmd := &cobra.Command{}
	flags := cmd.Flags()
	g.manifests.addTo(cmd, "`PATH` of the new rendered manifests (a file, a directory or -)")
	flags.StringVar(&g.base, "base", "", "with --manifests, the `PATH` of the manifests that are deployed now")
	flags.StringArrayVar(&g.accepted, "accepted", nil, "YAML `FILE` of accepted findings, for all steps; can be repeated")
	flags.BoolVar(&g.opts.CheckOnly, "check-only", false, "omit the rehearsal, which requires Vault Community Edition on Raft")
	flags.BoolVar(&g.rollout, rolloutFlag, false, "roll out --manifests over --base on kind, instead of testing your Vault")
	g.addKindFlags(cmd)
	g.addCheckFlags(cmd)
	validateRehearsal := g.addRehearsalFlags(cmd, &g.opts.Rehearsal)
	g.use(cmd, "write-accepted", "artifacts")
	validate := func() error {
		if err := g.validate(); err != nil {
			return err
		}
		return validateRehearsal()
	}
	g.subcommand(cmd, validate, g.run)
	flags.Lookup("to").Usage = "`VERSION` or image to upgrade to, such as 2.0.4 (default: the version in --manifests)"
	return callWithFlags(job, cmd, "to context kubeconfig namespace token-file target manifests base kubernetes-version "+
		"certify rollout check-only allow-seal-access accepted")
}

// validate checks the flags, and reads the files that they name.
func (g *gateCall) validate() error {
	if err := g.validateKind(); err != nil {
		return err
	}
	changed := g.cmd.Flags().Changed
	switch {
	case g.usesManifests() && !changed("base") && !changed(kubernetesVersionFlag):
		return errors.New("--manifests requires --base with the manifests that are deployed now")
	case !g.usesManifests() && (changed("base") || changed("chart") || changed("release")):
		return errors.New("--base, --chart and --release require --manifests")
	case g.rollout && (g.opts.CheckOnly || g.usesKind()):
		return errors.New("--rollout cannot be used with --check-only, --certify or --kubernetes-version: run the gate once for each")
	case g.opts.CheckOnly && (changed(testCommandFlag) || changed(fromSnapshotFlag)):
		return errors.New("--test-command and --from-snapshot apply to the rehearsal, which --check-only omits")
	case g.manifests.path == "-" && g.base == "-":
		return errors.New("only one of --manifests and --base can be standard input: write the other to a file")
	case g.options.Evidence != "" && !g.check.TestPod && !strings.Contains(g.check.To, "@"):
		return errors.New("--evidence requires the digest of the new image, which only the test pod reveals: " +
			"omit --test-pod=false, or pass --to IMAGE@sha256:…")
	}
	changes, err := upgrade.Changes(g.check.Changes)
	if err != nil {
		return err
	}
	for _, path := range g.accepted {
		accepted, err := upgrade.LoadAccepted(path, changes)
		if err != nil {
			return err
		}
		g.check.Acceptances = append(g.check.Acceptances, accepted...)
	}
	if path := g.options.WriteAccepted; path != "" {
		if err := report.CheckAcceptedPath(path); err != nil {
			return err
		}
	}
	_, err = g.targetOptions()
	return err
}

func (g *gateCall) run(ctx context.Context) (err error) {
	if g.usesManifests() {
		g.opts.Manifests, err = g.compareManifests(ctx)
	} else {
		err = g.requireCluster()
	}
	if err != nil {
		return err
	}
	m := g.opts.Manifests
	if m != nil && g.options.Evidence != "" && !g.rollout && g.check.To == "" && m.Upgrade.To == m.Upgrade.From {
		return usageErrorf("--evidence attests the images of an upgrade, and these manifests do not change Vault's version: " +
			"omit --evidence, or run `vaultproof failover --manifests PATH --evidence FILE`")
	}
	if g.usesKind() {
		g.kind.Run, g.opts.Kind = g.runOnKind, &g.kind
	}
	g.opts.Check, g.opts.Find = g.check, g.find
	g.opts.Kubeconfig, _ = g.printedKubeconfig() // find reports why there is none
	g.opts.Context, g.opts.Rehearsal.ProberImage = g.options.Context, g.options.ProberImage

	result := gate.Run(ctx, g.opts)
	outputErr := errors.Join(result.Write(g.Artifacts), g.publish(ctx, result.Report), g.writeAccepted(result.Report))
	return withVerdictCode(result.Report, gateError(result.Report), outputErr)
}

// compareManifests lints the new manifests against the deployed ones.
func (g *gateCall) compareManifests(ctx context.Context) (*lint.Result, error) {
	base, next, err := g.readChange(g.manifests, g.base)
	if err != nil {
		return nil, err
	}
	opts := lint.Options{Base: base, Changes: g.check.Changes}
	// The tested Vault may be in another namespace than the manifests name.
	if len(base.Vaults()) > 1 || len(next.Vaults()) > 1 {
		opts.Target.Namespace = g.options.Namespace
	}
	g.kind.Manifests, g.kind.Namespace = next, opts.Target.Namespace
	if g.rollout {
		g.opts.Rollout = func(ctx context.Context) (*rollout.Result, report.Target, error) { return g.rollOut(ctx, base, next) }
	}
	result, err := bounded.Work(ctx, inputTimeout, inputMemory, func() (*lint.Result, error) { return lint.Run(ctx, next, opts) })
	if errors.Is(err, lint.ErrBase) {
		next = base
	}
	if err != nil {
		return nil, coded{asOneLine(helmchart.Explain(next, err)), exitUsage}
	}
	return result, nil
}

func (g *gateCall) find(ctx context.Context) (*target.Target, error) {
	if g.requireCluster() != nil {
		return nil, fmt.Errorf("%w: pass --context NAME or --kubeconfig FILE to test the new version", gate.ErrNoCluster)
	}
	return g.findTarget(ctx)
}

// gateError returns the last line of a gate that did not pass.
func gateError(r *report.Report) error {
	switch r.Verdict {
	case report.Certified:
		return nil
	case report.NotCertified:
		return errors.New("do not deploy this change yet: fix the findings, or accept them with --write-accepted and --accepted")
	case report.Infrastructure:
		return errors.New(r.Broken)
	}
	return errors.New("cannot determine whether this change is safe: see the parts without a result")
}
