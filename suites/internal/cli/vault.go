package cli

import (
	"cmp"
	"context"

	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

// targetOptions returns the Vault that the flags select, after reading every file that they name.
func (c *Call) targetOptions() (target.Options, error) {
	o := c.options
	opts := target.Options{
		Namespace: o.Namespace, ClusterName: c.Kind.Cluster, CustodyEndpoint: o.CustodyEndpoint, File: o.TargetFile, KeysFile: o.KeysFile,
	}
	if uses(c.cmd, "token-file") {
		opts.TokenFile, opts.TokenFromEnv = o.TokenFile, o.TokenFromEnv
		if c.onUserCluster() { // the Vault on the kind cluster does not have the user's role
			opts.Login = o.Login
		}
	}
	return opts, opts.CheckFiles()
}

// findVault finds the Vault that the flags select. With readOnly it creates nothing in the cluster.
func (c *Call) findVault(ctx context.Context, readOnly bool) (*target.Target, error) {
	opts, err := c.targetOptions()
	if err != nil {
		return nil, err
	}
	config, err := c.restConfig()
	if err != nil {
		return nil, err
	}
	opts.ReadOnly = readOnly
	t, err := target.Find(ctx, config, opts)
	c.found = append(c.found, t)
	return t, err
}

// logOut revokes the tokens for which the command logged in.
func (c *Call) logOut(ctx context.Context) {
	for _, t := range c.found {
		t.LogOut(ctx)
	}
}

// restConfig is the configuration of the user's cluster, or else of the kind cluster.
func (c *Call) restConfig() (*rest.Config, error) {
	if c.onUserCluster() {
		return fastConfig(c.selection())
	}
	return c.kindConfig()
}

func (c *Call) kindConfig() (*rest.Config, error) {
	path, err := c.Env.Kubeconfig()
	if err != nil {
		return nil, err
	}
	return fastConfig(target.ClusterSelection{Kubeconfig: path})
}

func fastConfig(s target.ClusterSelection) (*rest.Config, error) {
	config, err := s.Config()
	if err != nil {
		return nil, err
	}
	// The default of 5 requests per second would slow down every observation.
	config.QPS, config.Burst = 50, 100
	return config, nil
}

// printedKubeconfig is the value of $KUBECONFIG for printed commands, which must reach the same cluster from any shell.
func (c *Call) printedKubeconfig() (string, error) {
	if !c.onUserCluster() {
		return c.Env.Kubeconfig()
	}
	return runbook.Kubeconfig(c.selection())
}

// requireCluster fails if neither the user's cluster nor the kind cluster is available.
func (c *Call) requireCluster() error {
	if c.onUserCluster() {
		return nil
	}
	if _, err := c.Env.Kubeconfig(); err != nil {
		return usageErrorf("%s requires --context NAME or --kubeconfig FILE, because the kind cluster %s does not exist "+
			"(`vaultproof up` creates it)", commandName(c.cmd), c.Kind.Cluster)
	}
	return nil
}

// findTarget finds the Vault, and names its cluster for the report.
func (c *Call) findTarget(ctx context.Context) (*target.Target, error) {
	t, err := c.findVault(ctx, c.options.DryRun)
	if err != nil {
		return nil, err
	}
	if c.onUserCluster() {
		t.ClusterName = t.Config.Host
	}
	t.ClusterName = cmp.Or(c.options.ClusterName, t.ClusterName)
	return t, nil
}
