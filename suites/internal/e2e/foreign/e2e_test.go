//go:build e2e

package e2e

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/harness/kindenv"
	"github.com/vaultproof/vaultproof/fixtures/images"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
)

var (
	setups = flag.String("setups", "", "comma-separated names of the setups to try; default: all")
	more   = flag.String("more", "", "additional flags for vaultproof certify, separated by spaces")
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
	config := prepare(t)
	for _, s := range thirdparty.Setups {
		if selection(*setups).includes(s.Name) {
			t.Run(s.Name, func(t *testing.T) { try(t, config, s) })
		}
	}
}

func try(t *testing.T, config *rest.Config, s thirdparty.Setup) {
	if s.Storage == "postgresql" {
		harness.Must(t, kindenv.Environment(t).LoadPostgreSQL(t.Context()))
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
	harness.Must(t, err)
	artifacts := harness.Reports(t, s.Name)
	r := certify(t, artifacts, targetFile, "--accepted", accepted).Run().Report(artifacts)
	if err := expected.judge(r); err != nil {
		t.Error(err)
	}
}

// certify prepares a run of the profile any, with one trial of each fault.
func certify(t *testing.T, artifacts, targetFile string, flags ...string) *harness.Process {
	t.Helper()
	args := []string{"--target", targetFile, "--profile", "any", "--trials", "1", "--cluster-name", harness.Cluster()}
	return harness.Certify(t, artifacts, slices.Concat(args, flags, strings.Fields(*more))...)
}

// prepare validates the flags and connects to the cluster. It also loads the version of Vault that the manifests
// name, because `make up` may have loaded another one.
func prepare(t *testing.T) *rest.Config {
	t.Helper()
	harness.Must(t, selection(*setups).validate())
	config := harness.Config(t)
	kindenv.LoadVault(t, images.PortableVault)
	return config
}
