package cli

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/deploy/images"
)

func (c *Call) versionCommand() *cobra.Command {
	return c.use(&cobra.Command{
		Use:     "version",
		Short:   "Print the version of vaultproof",
		Example: "  vaultproof version -o json",
		Args:    noArgs,
		PreRunE: c.readFlags,
		RunE:    func(*cobra.Command, []string) error { return c.printVersion() },
	}, "output")
}

func (c *Call) printVersion() error {
	v := struct {
		Version           string `json:"version"`
		GoVersion         string `json:"goVersion"`
		Platform          string `json:"platform"`
		DefaultVault      string `json:"defaultVault"`
		DefaultKubernetes string `json:"defaultKubernetes"`
	}{images.OwnVersion, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH, images.DefaultVault, images.DefaultKubernetes}
	if c.output == formatJSON {
		return printJSON(c.Out, v)
	}
	_, err := fmt.Fprintf(c.Out, "vaultproof %s (%s, %s)\nBy default, deploys Vault %s in your cluster, and Kubernetes %s on kind.\n", v.Version, v.GoVersion, v.Platform, v.DefaultVault, v.DefaultKubernetes)
	return err
}
