package cli

import (
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/suites/internal/lint/helmchart"
)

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
	opts := helmchart.Options{Chart: f.chart, Release: f.release, Namespace: c.options.Namespace, Optional: base}
	if f.repositories && len(paths) == 1 && isDirectory(paths[0]) {
		return helmchart.ReadRepository(c.cmd.Context(), opts, paths[0])
	}
	return helmchart.Read(c.cmd.Context(), c.cmd.InOrStdin(), opts, paths...)
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
