package suites_test

import (
	"errors"
	"flag"
	"os"
	"testing"

	"github.com/vaultproof/vaultproof/suites"
	"github.com/vaultproof/vaultproof/suites/internal/cli/gotest"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
	"github.com/vaultproof/vaultproof/suites/vaulttest"
)

// TestVault runs the checks. With --kind, it first deploys the hardened stack:
//
//	go test ./suites -v -timeout 0 -args --kind --profile quick
//	go test ./suites -v -timeout 0 -args --context staging --token-from-env --profile smoke
//	go run github.com/onsi/ginkgo/v2/ginkgo --label-filter=RES-05 ./suites -- --kind
func TestVault(t *testing.T) { vaulttest.RunSuites(t) }

// TestMain exits with the code of the verdict. A run against a Vault skips the other tests of this package, which
// need a checkout and must not affect the exit code.
func TestMain(m *testing.M) {
	vaulttest.RegisterFlags()
	cmdline.Register(flag.CommandLine, cmdline.Suites)
	flag.Parse()
	_, err := cmdline.TestOptions(flag.CommandLine)
	onKind := flag.Lookup("kind").Value.String() == "true"
	requested := onKind || gotest.HasGinkgoFlags() || !errors.Is(err, cmdline.ErrNotAsked)
	if tests := flag.Lookup("test.run").Value; requested && tests.String() == "" {
		if err := tests.Set("^TestVault$"); err != nil {
			panic(err)
		}
	}
	os.Exit(suites.Main(m))
}
