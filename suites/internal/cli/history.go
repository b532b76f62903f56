package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func (c *Call) historyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "history DIR",
		Short: "Build one page from the reports of all your Vaults",
		Long: `Build DIR/history.html, with one row for each Vault, from the runs in DIR and up to two levels of subdirectories.

A job is overdue, and its Vault is not green, after 1.5 times its longest recent pause: at least 2 days, or 8 days
after a first run. This follows your browser's clock. Runs share a row if they have the same --cluster-name and
namespace, unless their nodes show that the clusters differ.

Below the rows, the drills, the gates and each profile link their latest 365 runs, and plot their outages, or their
recovery time and backup age. A check flaps if it changes three or more times in 14 runs. V and K mark a new version
of Vault or Kubernetes.

Exit codes: 0 the page was built, 2 DIR has no reports, 3 the page could not be written.`,
		Example: "  vaultproof history reports",
		Args:    oneArg("directory", "artifacts"),
		RunE:    c.action(func(context.Context) error { return c.history(c.args[0]) }),
	}
}

func (c *Call) history(dir string) error {
	if err := report.WriteHistory(dir); err != nil {
		return coded{err, exitInfrastructure}
	}
	page := filepath.Join(dir, report.HistoryFile)
	if _, err := os.Stat(page); errors.Is(err, fs.ErrNotExist) {
		return coded{fmt.Errorf("%s has no reports: name the directory that contains the directories of the runs", dir), exitInconclusive}
	}
	return c.printValue("History: "+page, nil)
}
