// Package testnet runs a test in a network namespace that has only loopback. It is for programs with built-in
// addresses, such as Vault's cloud seals, which must not reach a real cloud even if the test configures them wrongly.
// Not intended for use outside vaultproof.
package testnet

import (
	"flag"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// insideVariable marks the process that runs in the namespace.
const insideVariable = "TESTNET_INSIDE"

// Isolated runs the body of a top-level test in a new process, in its own network and mount namespaces.
func Isolated(t *testing.T, body func(*testing.T)) {
	t.Helper()
	testprogram.Integration(t)
	if os.Getenv(insideVariable) != "" {
		RequireIsolation(t)
		body(t)
		return
	}
	unshare, ip := testprogram.System(t, "unshare"), testprogram.System(t, "ip")
	enter := []string{"--net", "--mount", "sh", "-c", `"$0" link set lo up && exec "$@"`, ip}
	if os.Getuid() != 0 {
		enter = slices.Insert(enter, 0, "--map-root-user")
	}
	output, err := exec.CommandContext(t.Context(), unshare, append(enter, "true")...).CombinedOutput()
	if err != nil {
		t.Skipf("network namespaces cannot be created here; run the test as root: %v: %s", err, output)
	}
	self, err := os.Executable()
	testutil.Must(t, err)
	child := exec.CommandContext(t.Context(), unshare, slices.Concat(enter, []string{self}, arguments(t))...)
	child.Env = append(os.Environ(), insideVariable+"=true")
	output, err = child.CombinedOutput()
	// The prefix keeps tools from reading the child's results as those of this process.
	log := strings.ReplaceAll("\n"+string(output), "\n", "\n| ")
	switch {
	case err != nil:
		t.Fatalf("the test failed in its network namespace: %v%s", err, log)
	case strings.Contains(log, "--- SKIP: "):
		t.Skip(log)
	case !strings.Contains(log, "--- PASS: "+t.Name()):
		t.Fatalf("the test did not run in its network namespace:%s", log)
	}
	t.Log(log)
}

// arguments selects this test, and passes on the selection of subtests and the package's own flags.
func arguments(t *testing.T) []string {
	run := "-test.run=^" + t.Name() + "$"
	args := []string{"-test.v", "-test.timeout=" + testutil.TimeLeft(t).String()}
	flag.Visit(func(f *flag.Flag) {
		_, subtests, found := strings.Cut(f.Value.String(), "/")
		switch {
		case f.Name == "test.run" && found:
			run += "/" + subtests
		case !strings.HasPrefix(f.Name, "test."):
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	return append(args, run)
}

// RequireIsolation ends the test if a network interface other than loopback is up.
func RequireIsolation(t testing.TB) {
	t.Helper()
	interfaces, err := net.Interfaces()
	testutil.Must(t, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			t.Fatalf("this test could reach other hosts through %s: run it with testnet.Isolated", i.Name)
		}
	}
}
