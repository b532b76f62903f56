//go:build e2e

package e2e

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/environment"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/fixtures/suite"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
)

var (
	suites      = flag.String("suites", "", "path of the test binary that 'make suites' builds")
	clusterName = flag.String("cluster", cluster.DefaultName, "name of the kind cluster")
	imageMode   = flag.String("images", "auto", "source of images: auto, pull or build")
	setups      = flag.String("setups", "", "comma-separated names of the setups to try; default: all")
	artifacts   = flag.String("reports", "", "directory for the reports; default: a temporary directory")
	more        = flag.String("more", "", "additional flags for the suites, separated by spaces")

	kubeconfig = suite.KubeconfigFlag()
)

// own lists each setup's findings in addition to the common ones. An empty reason removes a common finding.
var own = map[string]findings{
	// Five pods share three nodes, and are spread over their zones.
	"five": {"ISO-02": "some pods share a node", "ISO-03": ""},
	// A single pod needs no spreading, has no disruption budget and never redirects.
	"standalone": {"ISO-03": "", "ISO-09": "", "TLS-07": ""},
}

// TestForeignVaults runs the suites, including faults, on every setup.
func TestForeignVaults(t *testing.T) {
	config, env := prepare(t)
	for _, s := range thirdparty.Setups {
		if selection(*setups).includes(s.Name) {
			t.Run(s.Name, func(t *testing.T) { try(t, config, env, s) })
		}
	}
}

func try(t *testing.T, config *rest.Config, env *environment.Environment, s thirdparty.Setup) {
	if s.Storage == "postgresql" {
		if err := env.LoadPostgreSQL(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	_, targetFile := s.ForTest(t, config)
	expected := maps.Clone(common)
	maps.Copy(expected, own[s.Name])
	maps.DeleteFunc(expected, func(_, reason string) bool { return reason == "" })

	dir := t.TempDir()
	accepted := filepath.Join(dir, "accepted.yaml")
	text, err := yaml.Marshal(expected.accepted(time.Now().AddDate(0, 0, 7).Format(time.DateOnly)))
	if err == nil {
		err = os.WriteFile(accepted, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	runs := *artifacts
	if runs == "" {
		runs = dir
	}
	binary := suite.Binary{Path: *suites, Kubeconfig: kubeconfig(), Artifacts: filepath.Join(runs, s.Name)}
	r, err := binary.Run(t.Context(), append([]string{
		"-target", targetFile, "-accepted", accepted, "-profile", "any", "-trials", "1", "-cluster-name", *clusterName,
	}, strings.Fields(*more)...)...)
	if err != nil {
		t.Fatal(err)
	}
	if err := expected.judge(r); err != nil {
		t.Error(err)
	}
}

// prepare validates the flags and connects to the cluster. It also loads the version of Vault that the manifests
// name, because `make up` may have loaded another one.
func prepare(t *testing.T) (*rest.Config, *environment.Environment) {
	t.Helper()
	if *suites == "" || kubeconfig() == "" {
		t.Fatal("--suites and --kubeconfig are required: run `make foreign-test`")
	}
	if err := selection(*setups).validate(); err != nil {
		t.Fatal(err)
	}
	mode, err := images.ParseMode(*imageMode)
	if err != nil {
		t.Fatal(err)
	}
	config, err := cluster.NewExisting(kubeconfig(), "").Config()
	if err != nil {
		t.Fatal(err)
	}
	env, err := environment.New(environment.Options{Cluster: *clusterName, Images: mode})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := env.Vault(t.Context(), images.PortableVault); err != nil {
		t.Fatal(err)
	}
	return config, env
}
