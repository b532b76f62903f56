package vaulttest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
)

// TestCleanupRunsHoweverATestEnds runs itself in another process, which ends as the variable specifies.
func TestCleanupRunsHoweverATestEnds(t *testing.T) {
	const variable = "VAULTTEST_ENDING"
	if ending := os.Getenv(variable); ending != "" {
		endTest(t, ending)
		return
	}
	for ending, want := range map[string]string{"interrupt": "was interrupted", "panic": "panic: a bug", "timeout": "about to expire"} {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
		child.Env = append(os.Environ(), variable+"="+ending)
		out, err := child.CombinedOutput()
		g := NewWithT(t)
		g.Expect(err).To(HaveOccurred(), ending)
		g.Expect(string(out)).To(And(ContainSubstring("deleted tenant <nil>\ndeleted cluster <nil>\n"), ContainSubstring(want)))
	}
}

func endTest(t *testing.T, ending string) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	if ending == "panic" {
		ctx = context.Background() // only the panic may start the cleanup
	}
	s := newScope(ctx)
	_ = s.do(func(ctx context.Context) error {
		for _, name := range []string{"cluster", "tenant"} {
			s.later(func(ctx context.Context) error { _, err := fmt.Println("deleted", name, ctx.Err()); return err })
		}
		switch ending {
		case "panic":
			FromContext(context.WithValue(ctx, contextKey{}, &Vault{scope: s}), t)
			panic("a bug")
		case "timeout":
			cancel(errTimeout)
		default:
			_ = syscall.Kill(os.Getpid(), syscall.SIGTERM)
		}
		<-ctx.Done()
		fmt.Println(context.Cause(ctx))
		return nil
	})
	t.Fatal(s.close())
}

func TestShortTimeoutIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 9*time.Minute)
		defer cancel()
		g := NewWithT(t)
		g.Expect(requireTime(ctx, timeToReuse, "the setup")).To(Succeed())
		g.Expect(requireTime(ctx, timeToCreate, "the setup")).To(MatchError(
			"go test -timeout leaves 10m0s, but the setup can take 16m0s with its cleanup: raise it, or pass -timeout 0"))
	})
}
