package load

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/fakevault"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/feed"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

// asServer makes this test binary run a server instead of tests, so that the server's cost is not attributed to the load.
const asServer = "LOAD_TEST_AS_SERVER"

// serverInfo holds the address and credentials of a server.
type place struct {
	URL, Name string // Name is the name in its certificate
	CA        []byte
	Token     string
}

func TestMain(m *testing.M) {
	if os.Getenv(asServer) == "" {
		os.Exit(m.Run())
	}
	server := fakevault.New("vault-0")
	defer server.Close()
	if err := json.NewEncoder(os.Stdout).Encode(place{server.URL, fakevault.ServerName, server.CA(), fakevault.Token}); err != nil {
		os.Exit(1)
	}
	_, _ = io.Copy(io.Discard, os.Stdin) // until the parent process exits
}

// startServerProcess starts a server in another process.
func startServerProcess(b *testing.B) place {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), asServer+"=1")
	stdin, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = stdin.Close()
		_ = cmd.Wait()
	})
	line, err := bufio.NewReader(stdout).ReadBytes('\n')
	var at place
	if err == nil {
		err = json.Unmarshal(line, &at)
	}
	if err != nil {
		b.Fatalf("reading the address of the server process: %v", err)
	}
	return at
}

// startRealVault starts a real Vault, if its binary is available.
func startRealVault(b *testing.B) place {
	b.Helper()
	vault := testvault.Start(b)
	ca, err := os.ReadFile(vault.CAFile)
	if err == nil {
		err = vault.Root().Sys().Mount("secret", &api.MountInput{Type: "kv-v2"})
	}
	if err != nil {
		b.Fatal(err)
	}
	return place{vault.Address, "localhost", ca, vault.Keys.RootToken}
}

// BenchmarkOperation measures the prober's cost per operation at 1,000 per second. This differs from the cost at
// saturation, because most of it is wake-ups. At this rate the prober's pod has GOMAXPROCS=1.
func BenchmarkOperation(b *testing.B) {
	b.Run("imitation", func(b *testing.B) { operate(b, startServerProcess(b)) })
	b.Run("vault", func(b *testing.B) { operate(b, startRealVault(b)) })
}

func operate(b *testing.B, at place) {
	b.Helper()
	const rate = 1000
	cfg := wire.Config{
		Address: at.URL, CAPEM: at.CA, ServerName: at.Name, Token: at.Token,
		Mount: "secret", Prefix: "test", Rate: rate, Seed: 1,
	}.WithDefaults()
	records := feed.New[wire.Record](b.N + rate)
	l, err := New(cfg, wire.NewTicker(), func(rec wire.Record) {
		records.Add(func(n int64) wire.Record { rec.N = n; return rec })
	})
	if err != nil {
		b.Fatal(err)
	}
	// Exclude handshakes by opening most connections before the timer starts.
	var warm sync.WaitGroup
	for range 8 {
		warm.Go(func() { l.streams[0].client.read(b.Context(), "warm") })
	}
	warm.Wait()
	length := time.Duration(b.N) * time.Second / rate
	ctx, cancel := context.WithTimeout(b.Context(), length)
	defer cancel()
	defer debug.SetGCPercent(debug.SetGCPercent(GCPercent)) // as the prober does
	b.ReportAllocs()
	b.ResetTimer()
	before, started := testutil.CPUTime(b), time.Now()
	l.Run(ctx)
	used, took := testutil.CPUTime(b)-before, time.Since(started)
	b.StopTimer()
	all, _ := records.After(b.Context(), 0, b.N+rate, 0)
	failed := 0
	for _, r := range all {
		if r.Error != "" {
			failed++
		}
	}
	b.ReportMetric(float64(used.Microseconds())/float64(len(all)), "cpu-µs/op")
	b.ReportMetric(used.Seconds()/took.Seconds(), "cores")
	b.ReportMetric(float64(len(all))/took.Seconds(), "ops/s")
	b.ReportMetric(float64(failed), "failed") // nonzero on a machine that is too busy for a valid result
}
