package cli

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/cli/retrieve"
)

func (c *Call) retrieveCommand() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "retrieve DIR",
		Short: "Copy the reports of the nightly jobs from the cluster",
		Long: `Copy the reports of a Vault's nightly audits, drills and failover tests to DIR, and build history.html there. Runs that
DIR already contains are kept. A temporary pod reads each CronJob's volume, and copies at most 4 GiB and 50,000 files.
In vaultproof-system, you need list on CronJobs; get, list, create and delete on pods; and get and create on pods/exec.

Exit codes: 0 the reports were copied, 2 the volumes have none, 3 the copy failed.`,
		Example: "  vaultproof retrieve --context staging nightly",
		Args:    oneArg("directory", "nightly"),
		RunE:    c.action(func(ctx context.Context) error { return c.retrieve(ctx, c.args[0], all) }),
	}
	cmd.Flags().BoolVar(&all, "all", false, "also copy each run's timeline, client history and diagnostics bundle")
	c.useAs(cmd, "namespace", "Vault's `NAMESPACE`, if several Vaults have a nightly job")
	return c.use(cmd, clusterFlags...)
}

func (c *Call) retrieve(ctx context.Context, dir string, all bool) error {
	config, err := c.restConfig()
	if err != nil {
		return coded{err, exitInfrastructure}
	}
	source, err := retrieve.From(config)
	if err != nil {
		return coded{err, exitInfrastructure}
	}
	source.Namespace = c.options.Namespace
	runs, err := source.Copy(ctx, dir, all)
	if err != nil {
		return coded{err, exitInfrastructure}
	}
	if len(runs) == 0 {
		return coded{errors.New("the volumes have no reports: wait until a nightly job has ended"), exitInconclusive}
	}
	if err := report.WriteHistory(dir); err != nil {
		return coded{err, exitInfrastructure}
	}
	return c.printValue(fmt.Sprintf("Runs copied: %d\nNewest:  %s\nHistory: %s",
		len(runs), filepath.Join(dir, runs[len(runs)-1]), filepath.Join(dir, report.HistoryFile)), nil)
}
