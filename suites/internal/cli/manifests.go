package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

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

// usesManifests reports whether --manifests was given, even with an empty value.
func (c *Call) usesManifests() bool { return c.cmd.Flags().Changed(manifestsFlag) }

// readManifests reads the value of a flag.
func (c *Call) readManifests(flag, path string) (*manifest.Set, error) {
	if path == "" {
		return nil, usageErrorf("--%s is empty: set a file, a directory, or - for standard input", flag)
	}
	set, err := bounded.Work(c.cmd.Context(), inputTimeout, inputMemory, func() (*manifest.Set, error) { return c.read(false, flag != manifestsFlag, path) })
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
func (c *Call) readChange() (base, next *manifest.Set, err error) {
	if c.cmd.Flags().Changed("base") {
		base, err = c.readManifests("base", c.Manifests.Base)
	}
	if err == nil {
		next, err = c.readManifests(manifestsFlag, c.Manifests.Path)
	}
	return cmp.Or(base, next), next, err
}

// newSandbox plans a sandbox. If vaultVersion is empty, the manifests select the version.
func (c *Call) newSandbox(ctx context.Context, set *manifest.Set, vaultVersion string) (*sandbox.Sandbox, error) {
	s, err := sandbox.New(ctx, set, sandbox.Options{
		Cluster: c.Kind.Cluster, Namespace: c.options.Namespace, AllowPrivileged: c.Manifests.AllowPrivileged,
		Images: c.Kind.Images, Registry: c.Registry, VaultVersion: vaultVersion, Unseal: c.options.Unseal,
	})
	if err != nil {
		return nil, withSandboxCode(err)
	}
	c.sandboxNamespace = s.Namespace()
	return s, nil
}

// inSandbox locks the kind cluster, calls do, which deploys the sandbox, and removes the sandbox unless it is to be kept.
func (c *Call) inSandbox(ctx context.Context, s *sandbox.Sandbox, do func() error) error {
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
	if c.Manifests.KeepSandbox {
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

// profile returns the profile that the flags select, or "" for the default.
func (c *Call) profile() string {
	if c.usesManifests() && !c.cmd.Flags().Changed("profile") {
		return "any" // the default profile is for the hardened stack
	}
	return c.options.Profile
}

// certifyManifests runs the suites on a Vault that it deploys from --manifests.
func (c *Call) certifyManifests(ctx context.Context) error {
	opts := c.options
	opts.Profile = c.profile()
	plan, err := c.planSandbox(opts)
	if err != nil {
		return coded{err, exitUsage}
	}
	if plan.opts.List {
		return c.list(ctx, plan.opts)
	}
	set, err := c.readManifests(manifestsFlag, c.Manifests.Path)
	if err != nil {
		return err
	}
	s, err := c.newSandbox(ctx, set, c.Kind.VaultVersion)
	if err != nil {
		return err
	}
	if plan.opts.DryRun {
		return s.PrintPlan(c.Out)
	}
	return c.runInSandbox(ctx, s, plan)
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
func (c *Call) runInSandbox(ctx context.Context, s *sandbox.Sandbox, plan sandboxPlan) error {
	return c.inSandbox(ctx, s, func() error {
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

// read reads manifests, and renders the values among them. Those of --base may be rendered already. With repositories,
// it searches a directory that is not one Vault for the commands of lint that check each.
func (c *Call) read(repositories, base bool, paths ...string) (*manifest.Set, error) {
	m := c.Manifests
	switch {
	case m.Chart == "" && c.cmd.Flags().Changed("chart"):
		return nil, usageErrorf("--chart is empty: set a chart's directory or archive, or omit the flag")
	case m.Chart == "" && m.Release != "":
		return nil, usageErrorf("--release requires --chart")
	}
	opts := helmchart.Options{Chart: m.Chart, Release: m.Release, Namespace: c.options.Namespace, Optional: base, Related: lint.Related}
	if repositories && len(paths) == 1 && isDirectory(paths[0]) {
		return helmchart.ReadRepository(c.cmd.Context(), opts, paths[0])
	}
	return helmchart.Read(c.cmd.Context(), c.cmd.InOrStdin(), opts, paths...)
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
