// Package gotest keeps a test binary from passing when the user requested specs that did not run. It reads Ginkgo's
// flags, and builds the commands that run those specs.
package gotest

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
)

// StartFailed is true if a requested run could not start. suites.Main turns it into an exit code.
var StartFailed bool

// HasGinkgoFlags reports whether the process received one of Ginkgo's flags. The ginkgo command always passes some.
func HasGinkgoFlags() (found bool) {
	flag.Visit(func(f *flag.Flag) { found = found || strings.HasPrefix(f.Name, "ginkgo.") })
	return found
}

// Filters returns the flags that select specs, as shell words without their prefix, such as label-filter=RES-05.
func Filters() (filters []string) {
	config, _ := ginkgo.GinkgoConfiguration()
	add := func(name string, values ...string) {
		for _, value := range values {
			if value != "" {
				filters = append(filters, name+"="+shell.Quote(value))
			}
		}
	}
	add("label-filter", config.LabelFilter)
	add("focus", config.FocusStrings...)
	add("skip", config.SkipStrings...)
	add("focus-file", config.FocusFiles...)
	add("skip-file", config.SkipFiles...)
	return filters
}

// Commands returns a go test command and a ginkgo command that run the specs in dir on a cluster, such as "--kind".
// They keep the profile and the checks that this process received.
func Commands(dir, cluster string, filters []string) string {
	args := cluster
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "profile" || f.Name == "run-checks" {
			args += " --" + f.Name + " " + shell.Quote(f.Value.String())
		}
	})
	var forGoTest, forGinkgo string
	for _, filter := range filters {
		forGoTest += " --ginkgo." + filter
		forGinkgo += " --" + filter
	}
	path := shell.Quote(packagePath(dir))
	return fmt.Sprintf("\n\n  go test %s -v -timeout 0 -args %s%s\n", path, args, forGoTest) +
		fmt.Sprintf("  go run github.com/onsi/ginkgo/v2/ginkgo%s %s -- %s\n", forGinkgo, path, args)
}

// OnKind is the advice for a package whose tests accept --kind.
func OnKind(dir string, filters []string) string {
	return "To deploy Vault on kind and test it, run one of these commands in the module's root directory:" +
		Commands(dir, "--kind", filters) +
		"\nTo test your own Vault, replace --kind with --context NAME. All of its clients then see the faults."
}

// packagePath returns a directory as the go command names it in the module's root directory, such as ./suites.
func packagePath(dir string) string {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "."
	}
	for root := dir; root != filepath.Dir(root); root = filepath.Dir(root) {
		_, err := os.Stat(filepath.Join(root, "go.mod"))
		if err == nil {
			return "." + strings.TrimPrefix(dir, root)
		}
	}
	return "."
}

// UnitTests implements TestMain for the package of an area. Its checks run only in package suites, so it fails if the
// user expects them here.
func UnitTests(m *testing.M, area string) int {
	flag.Parse()
	_, err := cmdline.TestOptions(flag.CommandLine)
	if errors.Is(err, cmdline.ErrNotAsked) && !HasGinkgoFlags() {
		return m.Run()
	}
	filters := Filters()
	if len(filters) == 0 {
		filters = []string{"label-filter=" + area}
	}
	fmt.Fprintf(os.Stderr, "No check ran: this package has only unit tests, which go test runs without flags.\n%s\n",
		OnKind("..", filters))
	return 1
}
