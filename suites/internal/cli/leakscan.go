package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target/places"
)

func (c *Call) leakscanCommand() *cobra.Command {
	var disks bool
	cmd := &cobra.Command{
		Use:   "leakscan",
		Short: "Search the cluster for leaked unseal keys and tokens",
		Long: `Search Kubernetes objects, container logs, the nodes' disks and the results of runs for the unseal keys
and tokens in Vault's key store, in the token file and in --keys-file. The scan plants
a test secret in a Secret, a ConfigMap, an event and a pod, to prove that it can find one. If the scan is
killed, 'vaultproof recover' removes them once they are an hour old.

Exit codes: 0 no leak, 1 a secret was found, 2 inconclusive, because a location was not searched
or the test secret was not found, 3 the cluster is unreachable.`,
		Example: `  # Node disks are accessible only on the kind cluster
  vaultproof leakscan --context staging --disks=false`,
		Args: noArgs,
		RunE: c.action(func(ctx context.Context) error { return c.leakscan(ctx, disks) }),
	}
	cmd.Flags().BoolVar(&disks, "disks", true, "search the nodes' disks; the scan is inconclusive without access to them")
	return c.use(c.use(c.use(cmd, clusterFlags...), vaultFlags...), "artifacts")
}

func (c *Call) leakscan(ctx context.Context, disks bool) error {
	opts, err := c.scanOptions(ctx, disks)
	if err != nil {
		return coded{err, exitInconclusive}
	}
	report, err := places.Scan(ctx, opts)
	if report.Ended.IsZero() {
		report.Ended = time.Now()
	}
	if tableErr := printScan(c.Out, report); tableErr != nil {
		return coded{tableErr, exitInconclusive}
	}
	return evaluateScan(report, err, disks)
}

// scanOptions selects the locations to search.
func (c *Call) scanOptions(ctx context.Context, disks bool) (places.Options, error) {
	t, err := c.findVault(ctx, false)
	if err != nil {
		return places.Options{}, err
	}
	opts := places.Options{Target: t, Plant: true}
	switch _, err := os.Stat(c.Artifacts); {
	case err == nil:
		opts.Dirs = []string{c.Artifacts}
	case errors.Is(err, fs.ErrNotExist):
		slog.Info("there are no results of runs to search", "directory", c.Artifacts)
	default:
		return places.Options{}, fmt.Errorf("reading the artifacts directory: %w", err)
	}
	if c.onUserCluster() {
		return opts, nil
	}
	// Only the nodes and the key store of the kind cluster are known to be containers on this machine.
	switch custody, err := container.Find(ctx); {
	case err == nil:
		opts.Sources = []places.Source{accessLog(custody.Admin())}
	case !errors.Is(err, container.ErrNotRunning):
		return places.Options{}, fmt.Errorf("finding the Secret Manager server to search its log: %w", err)
	}
	if disks {
		nodes, err := cluster.NewDisks(ctx, c.Kind.Cluster)
		if err != nil {
			return places.Options{}, err
		}
		opts.Disks = nodes
	}
	return opts, nil
}

// accessLog returns the key store's access log as a source to scan.
func accessLog(custody secretmanager.AdminClient) places.Source {
	return places.Source{Name: "Secret Manager's access log", Each: func(ctx context.Context, visit places.Visit) error {
		text, err := custody.AccessLogText(ctx, time.Time{})
		if err != nil {
			return fmt.Errorf("reading Secret Manager's access log: %w", err)
		}
		return visit("Secret Manager's access log", bytes.NewReader(text))
	}}
}

// printScan prints the searched locations and the findings. It never prints a secret.
func printScan(out io.Writer, report leak.Report) error {
	table := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(table, "LOCATION\tMB\tPLANTED SECRET\tSEARCHED")
	for _, p := range report.Places {
		control, searched := "none", "completely"
		if p.Control {
			control = "found"
		}
		if p.Unseen != "" {
			searched = "incomplete: " + p.Unseen
		}
		bounded.Fprintf(table, "%s\t%.1f\t%s\t%s\n", p.Name, float64(p.Bytes)/1e6, control, searched)
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("printing the locations: %w", err)
	}
	printed := map[string]bool{}
	for _, f := range report.Findings {
		if printed[f.String()] {
			continue
		}
		printed[f.String()] = true
		word := "FOUND"
		if f.Needle == "" {
			word = "NOT READ"
		}
		if _, err := bounded.Fprintf(out, "%s %s\n", word, f); err != nil {
			return fmt.Errorf("printing the findings: %w", err)
		}
	}
	_, err := fmt.Fprintf(out, "Searched for %d secrets in all encodings: %.1f MB in %s\n",
		report.Needles, float64(report.Bytes())/1e6, report.Ended.Sub(report.Started).Round(time.Millisecond))
	return err
}

// evaluateScan turns a search into an exit code. A leak takes precedence over any other failure. disks means that the
// nodes' disks had to be searched.
func evaluateScan(report leak.Report, failed error, disks bool) error {
	leaks, unread := 0, 0
	for _, f := range report.Findings {
		if f.Needle == "" {
			unread++
		} else {
			leaks++
		}
	}
	if leaks > 0 {
		return coded{fmt.Errorf("secrets were found (locations: %d): rotate the keys or revoke the tokens, and fix the source of the leak", leaks), exitFailed}
	}
	if failed != nil {
		return coded{fmt.Errorf("the scan is inconclusive: %w", failed), exitInconclusive}
	}
	for _, p := range report.Places {
		if p.Unseen != "" && (disks || p.Name != places.DisksPlace) {
			return coded{fmt.Errorf("the scan is inconclusive: %s: %s", p.Name, p.Unseen), exitInconclusive}
		}
	}
	if unread > 0 {
		return coded{fmt.Errorf("the scan is inconclusive: some data could not be read completely (items: %d)", unread), exitInconclusive}
	}
	if report.Bytes() == 0 {
		return coded{errors.New("the scan is inconclusive: there was no data to search"), exitInconclusive}
	}
	return nil
}
