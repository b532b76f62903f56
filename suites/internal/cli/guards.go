package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

func (c *Call) selection() target.ClusterSelection {
	return target.ClusterSelection{Kubeconfig: c.options.Kubeconfig, Context: c.options.Context}
}

// onUserCluster reports whether the command works on the user's cluster instead of the kind cluster.
func (c *Call) onUserCluster() bool { return c.selection().IsUserCluster() }

// requireUserCluster guards a command that changes a cluster and therefore has no default for it.
func (c *Call) requireUserCluster(forKind string) error {
	if c.onUserCluster() {
		return nil
	}
	return usageErrorf("%s requires --context NAME or --kubeconfig FILE (for the kind cluster, use `vaultproof %s`)", commandName(c.cmd), forKind)
}

// requireContext guards every command that works on the user's cluster, unless it is known to only read or is a dry run.
func (c *Call) requireContext() error {
	if !c.onUserCluster() || c.cmd.Name() == describeName {
		return nil
	}
	return withCode(run.RequireContext(c.options), exitUsage)
}

// checkVersions validates the flags that select what vaultproof deploys. A run of checks deploys only on kind.
func (c *Call) checkVersions() error {
	for _, f := range []struct {
		name, value, selects string
		check                func(string) error
	}{
		{"vault-version", c.Kind.VaultVersion, "the Vault on the kind cluster", images.CheckVaultVersion},
		{"seal", c.Kind.Seal, "the seal of the stack on the kind cluster", environment.CheckSeal},
		{kubernetesVersionFlag, c.Kind.KubernetesVersion, "the version of the kind cluster", images.CheckKubernetesVersion},
	} {
		if f.value == "" {
			continue
		}
		if err := f.check(f.value); err != nil {
			return usageErrorf("invalid --%s %q: %w", f.name, f.value, err)
		}
		if c.onUserCluster() && jobsByName[c.cmd.Name()] != 0 {
			return usageErrorf("--%s selects %s and cannot be used with --kubeconfig or --context: omit it to test your cluster as it is",
				f.name, f.selects)
		}
	}
	return nil
}

// deployingFlags describe a Vault or a cluster that the command would have to create.
var deployingFlags = []string{manifestsFlag, "fill", "patches", "vault-version", "seal", "kubernetes-version"}

// checkAuditFlags refuses the flags with which an audit would deploy something.
func (c *Call) checkAuditFlags() error {
	i := slices.IndexFunc(deployingFlags, c.cmd.Flags().Changed)
	if c.cmd.Name() != auditName || i < 0 {
		return nil
	}
	return usageErrorf("audit deploys nothing, so it cannot use --%s: omit the flag, or run `vaultproof certify --profile audit`",
		deployingFlags[i])
}

// checkKindFlags refuses flags for the kind cluster if the command works on the user's cluster.
func (c *Call) checkKindFlags() error {
	if err := cmp.Or(c.checkAuditFlags(), c.checkManifestFlags(), c.checkVersions()); err != nil {
		return err
	}
	if !uses(c.cmd, "kubeconfig") || !c.onUserCluster() {
		return nil
	}
	// The Makefile passes the default name to every command.
	if c.Kind.Cluster == cluster.DefaultName || c.Kind.Cluster == "" {
		return nil
	}
	config, err := c.selection().Loader().RawConfig()
	if err != nil {
		return usageErrorf("kubeconfig %s cannot be used: %v", c.selection(), err)
	}
	selected := cmp.Or(c.options.Context, config.CurrentContext)
	names := []string{selected}
	if context := config.Contexts[selected]; context != nil {
		names = append(names, context.Cluster)
	}
	if slices.Contains(names, c.Kind.Cluster) || slices.Contains(names, "kind-"+c.Kind.Cluster) {
		return nil
	}
	// In kubectl, --cluster selects a cluster of the kubeconfig.
	return usageErrorf("--cluster %s names a kind cluster and selects nothing in %s, so the command would use the context %q: omit --cluster and select a context with --context",
		c.Kind.Cluster, c.selection(), selected)
}

// The flags that require --manifests, and those that describe a Vault or an upgrade that already exists elsewhere.
var (
	manifestOnlyFlags = []string{"allow-privileged", "keep-sandbox", "base", "chart", "release", rolloutFlag}
	notManifestFlags  = strings.Fields(`target token-file token-from-env custody-endpoint custody-admin kind-cluster tenant-kubeconfig
		seal to from-snapshot allow-seal-access seal-secret seal-address test-command break-glass test-pod keys-file`)
)

// checkManifestFlags refuses to run manifests anywhere but on the kind cluster.
func (c *Call) checkManifestFlags() error {
	if !uses(c.cmd, manifestsFlag) || c.cmd.Name() == gateName && !c.Upgrade.Rollout { // the gate never deploys to the selected cluster
		return nil
	}
	changed := c.cmd.Flags().Changed
	if !c.usesManifests() {
		if i := slices.IndexFunc(manifestOnlyFlags, changed); i >= 0 {
			return usageErrorf("--%s requires --manifests", manifestOnlyFlags[i])
		}
		return nil
	}
	if c.onUserCluster() {
		return usageErrorf("--manifests runs only on vaultproof's kind cluster, never on yours: omit --kubeconfig and --context")
	}
	for _, name := range notManifestFlags {
		if changed(name) && (name != "keys-file" || c.cmd.Name() != drillName) { // a drill's keys are those of its backup
			return usageErrorf("--%s cannot be used with --manifests, which deploys and initializes its own Vault: omit one of them", name)
		}
	}
	return nil
}
