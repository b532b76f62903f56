package run

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/cmdline"
)

// This program defines a flag with the same name as a flag of a run, and has no TestMain.
var (
	namespace = flag.String("namespace", "none", "namespace of this program's own tests")
	taken     = flag.Lookup("profile")
)

// TestVault is the test with which such a program runs the checks.
func TestVault(t *testing.T) {
	opts, err := cmdline.TestOptions(flag.CommandLine)
	if errors.Is(err, cmdline.ErrNotAsked) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("its own namespace is %s, that of Vault %s, the profile %s", *namespace, opts.Namespace, opts.Profile)
	Test(t, opts, Clients{})
}

func TestAProgramKeepsItsFlags(t *testing.T) {
	if taken != nil {
		t.Error("importing the package registers -profile")
	}
	for name, c := range map[string]struct {
		args []string
		want string
	}{
		"no flag of a run":      {nil, "no cluster was given"},
		"its own":               {[]string{"-namespace=vault", "-list"}, "its own namespace is vault, that of Vault vault, the profile \n"},
		"after two dashes":      {[]string{"--profile", "smoke", "--list"}, "its own namespace is none, that of Vault none, the profile smoke"},
		"a typo":                {[]string{"-profile=smoke", "-kubeconfi=k"}, "flag provided but not defined: -kubeconfi"},
		"help":                  {[]string{"-help"}, "set of checks that the verdict requires"},
		"a positional argument": {[]string{"profile"}, `unexpected argument "profile"`},
	} {
		t.Run(name, func(t *testing.T) {
			program := exec.CommandContext(t.Context(), os.Args[0], append([]string{"-test.run=^TestVault$", "-test.v"}, c.args...)...)
			if out, _ := program.CombinedOutput(); !strings.Contains(string(out), c.want) {
				t.Errorf("the output for %q lacks %q:\n%s", c.args, c.want, out)
			}
		})
	}
}
