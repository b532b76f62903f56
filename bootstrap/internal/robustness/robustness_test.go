//go:build e2e && linux

package robustness

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

var (
	firstSeed = flag.Uint64("first", uint64(time.Now().Unix()), "first seed")
	seeds     = flag.Uint64("seeds", 12, "number of consecutive seeds")
	atOnce    = flag.Int("at-once", 2, "number of seeds that run concurrently")
	logs      = flag.String("logs", os.TempDir(), "directory for the logs of failed seeds")
)

var must = testutil.Must

// programs are the contents of the pods' images.
type programs struct{ vault, bootstrap, supervisor string }

// world is everything that one seed runs in.
type world struct {
	t *testing.T
	schedule
	programs
	began     time.Time
	dir, logs string
	keyStore  *secretmanagertest.Harness
	admin     *custody.Client // for the operator's access to the key store
	ring      *keys.Ring      // uses admin
	injector  injector

	// production is the deployment that the operator wants clients to use.
	production  *deployment
	deployments int
	// token is the client's. It has all permissions, and is in every snapshot that the test restores.
	token string
	// secrets has every key and token that the key store has had.
	secrets map[string]origin
}

// origin describes a secret.
type origin struct {
	name  string
	isKey bool
}

// isolated runs a test in its own network and mount namespaces.
func isolated(t *testing.T, body func(*testing.T, programs)) {
	testnet.Isolated(t, func(t *testing.T) {
		built := programs{
			bootstrap:  testprogram.Build(t, "../..", "failpoints"),
			supervisor: testprogram.Build(t, "../../cmd/supervisor"),
		}
		// The volumes and the network namespaces disappear with this process.
		must(t, unix.Mount("tmpfs", "/run", "tmpfs", 0, ""))
		body(t, built)
	})
}

func TestRobustness(t *testing.T) {
	isolated(t, func(t *testing.T, built programs) {
		queue := make(chan uint64, *seeds)
		for n := range *seeds {
			queue <- *firstSeed + n
		}
		close(queue)
		var workers sync.WaitGroup
		for range *atOnce {
			workers.Go(func() {
				for seed := range queue {
					t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) { newWorld(t, newSchedule(seed), built).run() })
				}
			})
		}
		workers.Wait()
	})
}

func newWorld(t *testing.T, s schedule, built programs) *world {
	w := &world{t: t, schedule: s, programs: built, began: time.Now(), secrets: map[string]origin{}}
	w.vault = testprogram.Vault(t)
	if s.oldVault {
		w.vault = testprogram.OldVault(t)
	}
	if w.vault == "" {
		t.Fatal("set OLD_VAULT_BINARY")
	}
	w.dir = fmt.Sprint("/run/seed-", s.seed)
	w.logs = filepath.Join(*logs, fmt.Sprint("robustness-", s.seed))
	must(t, os.RemoveAll(w.logs))
	must(t, os.MkdirAll(w.logs, 0o700))
	must(t, os.MkdirAll(w.snapshotDir(), 0o700))
	t.Cleanup(func() {
		must(t, os.RemoveAll(w.dir))
		if t.Failed() {
			t.Logf("the logs are in %s; to replay: make e2e NAME=robustness ARGS='-first %d -seeds 1'", w.logs, s.seed)
			return
		}
		must(t, os.RemoveAll(w.logs))
	})
	w.keyStore = secretmanagertest.Start(t)
	w.keyStore.GrantSidecar()
	w.keyStore.GrantSeal("vault", "vault")
	w.admin = w.keyStore.Operator()
	w.ring = &keys.Ring{Store: w.admin, Prefix: "vault", Shares: 5}
	return w
}

func (w *world) run() {
	w.logf("%s", w.schedule)
	for _, s := range w.steps {
		w.logf("== %s", s)
		s.operation.run(w, s)
		w.converge(w.production)
		w.requireWrites(w.production)
		w.noteSecrets()
	}
	w.requireKeysUnseal()
	w.requireSnapshotOpens()
	w.requireCleanLogs()
}

// logf also writes to a file, which can be read while the test runs.
func (w *world) logf(format string, args ...any) {
	w.t.Helper()
	text := fmt.Sprintf("%s %5.1fs ", time.Now().UTC().Format(time.TimeOnly), time.Since(w.began).Seconds()) +
		fmt.Sprintf(format, args...)
	w.t.Log(text)
	file, err := os.OpenFile(filepath.Join(w.logs, "test.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		w.t.Error(err)
		return
	}
	defer file.Close()
	fmt.Fprintln(file, text)
}

func (w *world) errorf(format string, args ...any) {
	w.t.Helper()
	w.logf("FAILED: "+format, args...)
	w.t.Fail()
}

func (w *world) fatalf(format string, args ...any) {
	w.t.Helper()
	w.errorf(format, args...)
	w.t.FailNow()
}

// ok fails the test for an error. Unlike must, it works in any goroutine.
func (w *world) ok(err error) bool {
	w.t.Helper()
	if err != nil {
		w.errorf("%v", err)
	}
	return err == nil
}

// require ends the test unless a condition becomes true. The condition returns what is still missing.
func (w *world) require(what string, condition func() error) {
	w.t.Helper()
	// A busy machine needs a minute for some recoveries, and the advice can be a rotation.
	deadline := time.Now().Add(3 * time.Minute)
	for err := condition(); err != nil; err = condition() {
		if w.t.Failed() || time.Now().After(deadline) {
			w.fatalf("required: %s\n%v", what, err)
		}
		time.Sleep(500 * time.Millisecond)
	}
}
