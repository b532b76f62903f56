//go:build unix

package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const (
	soundSnapshot      = "../../../bootstrap/internal/drill/testdata/86b15dfc/snapshots/vault-20270104T172751Z-56-4a0399df.snap"
	migrateWithoutKeys = "migrate --context none --config testdata/migrate/stack.yaml --dry-run "
	migrateLine        = migrateWithoutKeys + "--keys-file testdata/migrate/init.txt "
)

func namedPipe(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "pipe")
	testutil.Must(t, syscall.Mkfifo(path, 0o600))
	return path
}

func TestASignalEndsTheWaitForAPipe(t *testing.T) {
	isolate(t)
	for _, line := range []string{
		migrateLine + "--from-snapshot PIPE",
		migrateWithoutKeys + "--from-snapshot a.snap --keys-file PIPE",
		"drill " + soundSnapshot + " --keys-file PIPE",
		"deploy --context none --config PIPE",
		"audit --context none --target PIPE",
		"gate --context none --to 2.0.4 --accepted PIPE",
	} {
		t.Run(line, func(t *testing.T) {
			pipe, done := namedPipe(t), make(chan int, 1)
			args := strings.Fields(strings.Replace(line, "PIPE", pipe, 1) + " --artifacts " + t.TempDir())
			go func() { done <- Main(args, io.Discard, t.Output()) }()
			var writer *os.File
			NewWithT(t).Eventually(func() (err error) {
				if len(done) > 0 {
					return StopTrying("the command ended without opening the pipe")
				}
				writer, err = os.OpenFile(pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0) // fails until the command opens it
				return err
			}, "1m").Should(Succeed())
			defer writer.Close()
			testutil.Must(t, syscall.Kill(os.Getpid(), syscall.SIGTERM))
			NewWithT(t).Eventually(done, "1m").Should(Receive(Not(BeZero())))
		})
	}
}

func TestMigrateReadsASnapshotFromAPipe(t *testing.T) {
	isolate(t)
	g, pipe := NewWithT(t), namedPipe(t)
	content, err := os.ReadFile(soundSnapshot)
	testutil.Must(t, err)
	go func() { _ = os.WriteFile(pipe, content, 0o600) }()
	out, _, _ := execute(t, strings.Fields(migrateLine+"--from-snapshot "+pipe)...) // the context does not exist
	g.Expect(out).To(ContainSubstring("the keys unseal it"))

	defer func(original *os.File) { os.Stdin = original }(os.Stdin)
	os.Stdin, err = os.Open(soundSnapshot)
	testutil.Must(t, err)
	defer os.Stdin.Close()
	out, _, _ = execute(t, strings.Fields(migrateLine+"--from-snapshot -")...)
	g.Expect(out).To(ContainSubstring("the keys unseal it"))
}

func TestUnusablePipesAreRefused(t *testing.T) {
	isolate(t)
	for line, want := range map[string]string{
		migrateWithoutKeys + "--from-snapshot - --keys-file /dev/stdin":    "only one of the backup and --keys-file",
		migrateLine + "--from-snapshot testdata/migrate/stack.yaml":        "decrypt or unpack it",
		"gate --context a --manifests - --base testdata --from-snapshot -": "only one of the backup and --manifests",
		"failover --unseal --keys-file " + namedPipe(t):                    "write the keys to a file",
		"audit --kubeconfig " + namedPipe(t):                               "write it to a file",
	} {
		_, _, err := execute(t, strings.Fields(line+" --artifacts "+t.TempDir())...)
		testutil.WantError(t, line, err, want)
	}
}
