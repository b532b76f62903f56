package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
	"github.com/vaultproof/vaultproof/suites/internal/gate"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/lint/helmchart"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// gateCall is the state of the command gate.
type gateCall struct {
	*Call
	opts gate.Options
	kind gate.Kind
}

// gateCommand returns the command gate, which is also upgrade gate.
func (c *Call) gateCommand() *cobra.Command {
	g := &gateCall{Call: c}
	cmd := &cobra.Command{
		Use:   gateName,
		Short: "Test an upgrade on a copy of your Vault, and answer GO or NO",
		Long: `Compare the manifests of a change, if you pass any. Then check your Vault for breaking changes, and rehearse the
upgrade and the rollback on isolated copies. Your Vault keeps running unchanged.
'vaultproof setup gate' prints the permissions that the gate requires.

--certify, --kubernetes-version and --rollout run the new manifests on a local kind cluster.
The report and the rollback script are written to latest-upgrade in the artifacts directory.`,
		Example: `  vaultproof gate --context staging --token-file gate.token --keys-file unseal.keys --to 2.0.4
  vaultproof gate --manifests new.yaml --base old.yaml --certify
  vaultproof gate --manifests old.yaml --kubernetes-version 1.34`,
		Args: noArgs,
		// The gate reports a version that kind cannot start, where the other commands refuse it.
		PreRun: func(*cobra.Command, []string) {
			g.kind.Kubernetes, c.Kind.KubernetesVersion = c.Kind.KubernetesVersion, ""
		},
		RunE: g.checked(report.Report{Profile: "upgrade " + gateName, Upgrade: &report.Upgrade{}}, g.validate, g.run),
	}
	c.useAs(cmd, "accepted", "YAML `FILE` of accepted findings, for all steps; can be repeated")
	c.useAs(cmd, "unseal", "on kind, unseal restarted pods instead of testing the unsealer in the manifests")
	c.useAs(cmd, kubernetesVersionFlag, "`VERSION` of Kubernetes to upgrade to: run the manifests on kind with it, and drain each node")
	return c.addFlags(cmd, cmdline.Gate)
}

// validate checks the flags, and reads the files that they name.
func (g *gateCall) validate() error {
	g.opts.Check, g.opts.CheckOnly, g.kind.Certify = g.checkOptions(), g.Upgrade.CheckOnly, g.Upgrade.Certify
	if err := cmp.Or(g.requireVersion(), g.validateKind()); err != nil {
		return err
	}
	changed := g.cmd.Flags().Changed
	switch {
	case g.usesManifests() && !changed("base") && !changed(kubernetesVersionFlag):
		return errors.New("--manifests requires --base with the manifests that are deployed now")
	case !g.usesManifests() && (changed("base") || changed("chart") || changed("release")):
		return errors.New("--base, --chart and --release require --manifests")
	case g.Upgrade.Rollout && (g.opts.CheckOnly || g.usesKind()):
		return errors.New("--rollout cannot be used with --check-only, --certify or --kubernetes-version: run the gate once for each")
	case g.opts.CheckOnly && (changed("test-command") || changed("from-snapshot")):
		return errors.New("--test-command and --from-snapshot apply to the rehearsal, which --check-only omits")
	case g.Manifests.Path == "-" && g.Manifests.Base == "-":
		return errors.New("only one of --manifests and --base can be standard input: write the other to a file")
	case g.options.Evidence != "" && !g.Upgrade.TestPod && !strings.Contains(g.Upgrade.To, "@"):
		return errors.New("--evidence requires the digest of the new image, which only the test pod reveals: " +
			"omit --test-pod=false, or pass --to IMAGE@sha256:…")
	}
	changes, err := upgrade.Changes(g.Upgrade.Changes)
	if err != nil {
		return err
	}
	for _, path := range g.flags.Given("accepted") {
		accepted, err := upgrade.LoadAccepted(path, changes)
		if err != nil {
			return err
		}
		g.opts.Check.Acceptances = append(g.opts.Check.Acceptances, accepted...)
	}
	_, err = g.targetOptions()
	return cmp.Or(err, g.validateRehearsal())
}

func (g *gateCall) validateRehearsal() (err error) {
	opts := &g.opts.Rehearsal
	*opts, err = g.copyOptions()
	if g.Upgrade.TestCommand != "" {
		opts.Test = vaultcopy.Command(g.Upgrade.TestCommand, g.stderr) // standard output has only the result
	}
	opts.Snapshot = g.Upgrade.Snapshot
	if err != nil || opts.Snapshot == "" {
		return err
	}
	if err := cmp.Or(g.checkStdin(opts.Snapshot), snapshotfile.CheckPath(opts.Snapshot)); err != nil {
		return fmt.Errorf("invalid --from-snapshot: %w", err)
	}
	return nil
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
	if m != nil && g.options.Evidence != "" && !g.Upgrade.Rollout && g.Upgrade.To == "" && m.Upgrade.To == m.Upgrade.From {
		return usageErrorf("--evidence attests the images of an upgrade, and these manifests do not change Vault's version: " +
			"omit --evidence, or run `vaultproof failover --manifests PATH --evidence FILE`")
	}
	if g.usesKind() {
		g.kind.Run, g.opts.Kind = g.runOnKind, &g.kind
	}
	g.opts.Find, g.opts.Context = g.find, g.options.Context
	g.opts.Kubeconfig, _ = g.printedKubeconfig() // the search for Vault reports a missing cluster

	result := gate.Run(ctx, g.opts)
	outputErr := g.publish(ctx, result.Report, func() error { return result.Write(g.Artifacts) })
	return withVerdictCode(result.Report, gateError(result.Report), outputErr)
}

// compareManifests lints the new manifests against the deployed ones.
func (g *gateCall) compareManifests(ctx context.Context) (*lint.Result, error) {
	base, next, err := g.readChange()
	if err != nil {
		return nil, err
	}
	opts := lint.Options{Base: base, Changes: g.Upgrade.Changes}
	// The tested Vault may be in another namespace than the manifests name.
	if len(base.Vaults()) > 1 || len(next.Vaults()) > 1 {
		opts.Target.Namespace = g.options.Namespace
	}
	g.kind.Manifests, g.kind.Namespace = next, opts.Target.Namespace
	if g.Upgrade.Rollout {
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
		failedRollout := func(c report.Check) bool { return c.ID == rollout.RehearseID && c.Status == report.Failed }
		if slices.ContainsFunc(r.Checks, failedRollout) {
			return errors.New("do not deploy this change yet: fix the findings")
		}
		return errors.New("do not deploy this change yet: fix the findings, or accept them with --write-accepted and --accepted")
	case report.Infrastructure:
		return errors.New(r.Broken)
	}
	return errors.New("cannot determine whether this change is safe: see the parts without a result")
}
