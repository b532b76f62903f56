package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/cli/lifecycle"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/lint/helmchart"
)

const manifestsFlag = "manifests"

// manifestFlags are the flags of the commands that run a user's manifests on the kind cluster.
type manifestFlags struct {
	path                  string
	allowPrivileged, keep bool
	chart                 chartFlags
}

func (m *manifestFlags) addTo(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&m.path, manifestsFlag, "", usage)
	cmd.Flags().BoolVar(&m.allowPrivileged, "allow-privileged", false, "with --manifests, also apply hostNetwork, hostPath, privileged containers and cluster-wide permissions; such pods can take over this machine")
	cmd.Flags().BoolVar(&m.keep, "keep-sandbox", false, "with --manifests, leave Vault running afterward")
	m.chart.addTo(cmd)
}

// usesManifests reports whether --manifests was given, even with an empty value.
func (c *Call) usesManifests() bool { return c.cmd.Flags().Changed(manifestsFlag) }

// readManifests reads the value of a flag.
func (c *Call) readManifests(m manifestFlags, flag, path string) (*manifest.Set, error) {
	if path == "" {
		return nil, usageErrorf("--%s is empty: set a file, a directory, or - for standard input", flag)
	}
	set, err := bounded.Work(c.cmd.Context(), inputTimeout, inputMemory, func() (*manifest.Set, error) { return c.read(m.chart, flag != manifestsFlag, path) })
	if err != nil {
		return nil, usageErrorf("--%s: %w", flag, asOneLine(err))
	}
	for _, skipped := range set.Skipped {
		slog.Warn("skipped: " + skipped)
	}
	for _, note := range set.Notes {
		slog.Info(bounded.Printable(note))
	}
	for _, w := range set.Warnings {
		slog.Warn(w.String())
	}
	namespace := c.options.Namespace
	if vault, err := set.SelectVault(namespace, ""); err == nil { // the sandbox reports the error
		namespace = cmp.Or(vault.GetNamespace(), namespace)
	}
	for _, d := range set.Duplicates(namespace) {
		slog.Warn(fmt.Sprintf("%s:%d: %s", d.Object.File, d.Line, d.Message))
	}
	return set, nil
}

// readChange reads the deployed and the new manifests. Without --base, they are the same.
func (c *Call) readChange(m manifestFlags, basePath string) (base, next *manifest.Set, err error) {
	if c.cmd.Flags().Changed("base") {
		base, err = c.readManifests(m, "base", basePath)
	}
	if err == nil {
		next, err = c.readManifests(m, manifestsFlag, m.path)
	}
	return cmp.Or(base, next), next, err
}

// newSandbox plans a sandbox. If vaultVersion is empty, the manifests select the version.
func (c *Call) newSandbox(ctx context.Context, set *manifest.Set, m manifestFlags, vaultVersion string) (*sandbox.Sandbox, error) {
	s, err := sandbox.New(ctx, set, sandbox.Options{
		Cluster: c.Cluster, Namespace: c.options.Namespace, AllowPrivileged: m.allowPrivileged,
		Images: c.imageMode, Registry: c.Registry, VaultVersion: vaultVersion, Unseal: c.options.Unseal,
	})
	return s, withSandboxCode(err)
}

// inSandbox locks the kind cluster, calls do, which deploys the sandbox, and removes the sandbox unless it is to be kept.
func (c *Call) inSandbox(ctx context.Context, s *sandbox.Sandbox, m manifestFlags, do func() error) error {
	unlock, err := c.Env.Lock(ctx)
	if err != nil {
		return coded{err, exitInfrastructure}
	}
	defer unlock()
	err = do()
	c.console.Close() // the user must see what remains of the sandbox
	if _, missing := c.Env.Kubeconfig(); missing != nil {
		return err // the cluster was not created
	}
	remove := fmt.Sprintf("%s delete namespace -l %s=%s", target.ClusterSelection{Kubeconfig: s.Kubeconfig()}.Kubectl(""),
		cluster.SandboxLabel, s.Namespace())
	if m.keep {
		slog.Info("the sandbox is kept, and the cluster's egress stays closed", "target", s.TargetFile(), "remove", remove)
		return err
	}
	slog.Info("removing the sandbox", "namespace", s.Namespace())
	if err := s.Remove(context.WithoutCancel(ctx)); err != nil { // does not affect the verdict
		slog.Warn("cannot remove the sandbox, so the cluster's egress stays closed", "reason", err.Error(), "remove", remove)
	}
	return err
}

// withSandboxCode gives an error of package sandbox the exit code of its class.
func withSandboxCode(err error) error {
	if errors.Is(err, sandbox.ErrManifests) {
		return coded{err, exitUsage}
	}
	return withCode(err, exitInfrastructure)
}

// certifyManifests runs the suites on a Vault that it deploys from --manifests.
func (c *Call) certifyManifests(ctx context.Context, m manifestFlags) error {
	opts := c.options
	if !c.cmd.Flags().Changed("profile") {
		opts.Profile = "any" // the default profile is for the hardened stack
	}
	plan, err := c.planSandbox(opts)
	if err != nil {
		return coded{err, exitUsage}
	}
	if plan.opts.List {
		return c.list(ctx, plan.opts)
	}
	set, err := c.readManifests(m, manifestsFlag, m.path)
	if err != nil {
		return err
	}
	s, err := c.newSandbox(ctx, set, m, c.vaultVersion)
	if err != nil {
		return err
	}
	if plan.opts.DryRun {
		return s.PrintPlan(c.Out)
	}
	return c.runInSandbox(ctx, s, m, plan)
}

// sandboxPlan is a run of checks on a Vault that does not exist yet.
type sandboxPlan struct {
	opts  conformance.Options
	needs lifecycle.Needs
	// unseal is not in opts, where it would require a target file.
	unseal bool
}

func (c *Call) planSandbox(opts conformance.Options) (plan sandboxPlan, err error) {
	plan.unseal = opts.Unseal || !c.cmd.Flags().Changed("unseal")
	opts.Unseal = false
	plan.opts, plan.needs, err = c.plan(opts)
	return plan, err
}

// runInSandbox deploys a sandbox, runs the checks on it, and returns the exit code of the verdict.
func (c *Call) runInSandbox(ctx context.Context, s *sandbox.Sandbox, m manifestFlags, plan sandboxPlan) error {
	return c.inSandbox(ctx, s, m, func() error {
		opts, tenants, err := c.localKind(s).Prepare(ctx, plan.opts, plan.needs)
		if err != nil {
			return withSandboxCode(err)
		}
		opts.Unseal = plan.unseal && s.NeedsUnsealing()
		return c.runSuites(ctx, opts, tenants)
	})
}

// The limits for reading manifests, and for all of lint.
const inputTimeout, inputMemory = 50 * time.Second, 4 << 30

// chartFlags are the flags of the commands that can render their manifests from Helm values.
type chartFlags struct {
	chart, release string
	// repositories searches a directory that is not one Vault for the commands of lint that check each.
	repositories bool
}

func (f *chartFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.chart, "chart", "", "render a values file, Flux HelmRelease or Argo CD Application with the local Helm chart at `PATH`")
	cmd.Flags().StringVar(&f.release, "release", "", "with --chart, the release `NAME` for a values file (default vault), or the HelmRelease or Application to select")
}

// read reads manifests, and renders the values among them. Those of --base may be rendered already.
func (c *Call) read(f chartFlags, base bool, paths ...string) (*manifest.Set, error) {
	switch {
	case f.chart == "" && c.cmd.Flags().Changed("chart"):
		return nil, usageErrorf("--chart is empty: set a chart's directory or archive, or omit the flag")
	case f.chart == "" && f.release != "":
		return nil, usageErrorf("--release requires --chart")
	}
	opts := helmchart.Options{Chart: f.chart, Release: f.release, Namespace: c.options.Namespace, Optional: base, Related: lint.Related}
	if f.repositories && len(paths) == 1 && isDirectory(paths[0]) {
		return helmchart.ReadRepository(c.cmd.Context(), opts, paths[0])
	}
	return helmchart.Read(c.cmd.Context(), c.cmd.InOrStdin(), opts, paths...)
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
