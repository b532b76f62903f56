package leak

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// benchNeedles is how many secrets the benchmark looks for.
const benchNeedles = 500

// benchSize is how long the benchmark's file is, in bytes.
const benchSize = 128 << 20

// BenchmarkAgainstGrep searches one file, a log without secrets, for the same needles: with this scanner, in all
// encodings and in compressed data, and with grep -F -f and rg -F -f, raw only. Each reads the file from the page
// cache, on one core. The benchmark reports MB per second of CPU time. Set RG to use a ripgrep that is not on PATH.
func BenchmarkAgainstGrep(b *testing.B) {
	dir := b.TempDir()
	path := filepath.Join(dir, "log")
	needles, list := benchSecrets()
	if err := os.WriteFile(filepath.Join(dir, "needles"), list, 0o600); err != nil {
		b.Fatal(err)
	}
	if err := os.WriteFile(path, benchLog(benchSize), 0o600); err != nil {
		b.Fatal(err)
	}
	s, err := New(needles...)
	if err != nil {
		b.Fatal(err)
	}
	b.Run("leak, all encodings", func(b *testing.B) { benchScanner(b, s, path) })
	raw := *s
	raw.forms = make([][]form, len(s.forms))
	for i := range s.forms {
		raw.forms[i] = s.forms[i][:1]
	}
	raw.index = newIndex(raw.forms)
	b.Run("leak, raw needles", func(b *testing.B) { benchScanner(b, &raw, path) })
	b.Run("grep", func(b *testing.B) { benchCommand(b, "grep", "-c", "-F", "-f", filepath.Join(dir, "needles"), path) })
	rg := os.Getenv("RG")
	if rg == "" {
		rg = "rg"
	}
	b.Run("rg", func(b *testing.B) {
		benchCommand(b, rg, "-j1", "--no-config", "-c", "-F", "-f", filepath.Join(dir, "needles"), path)
	})
}

// benchSecrets returns tokens and key shares, and a list of them for grep.
func benchSecrets() ([]Needle, []byte) {
	random := rand.NewChaCha8([32]byte{1})
	var needles []Needle
	var list bytes.Buffer
	for i := range benchNeedles {
		secret := make([]byte, 63)
		_, _ = random.Read(secret) // never fails
		value := []byte("hvs.CAESI" + base64.RawURLEncoding.EncodeToString(secret))
		if i%2 == 0 {
			value = []byte(base64.StdEncoding.EncodeToString(secret[:33]))
		}
		needles = append(needles, Needle{Name: fmt.Sprint("secret-", i), Value: value})
		list.Write(append(value, '\n'))
	}
	return needles, list.Bytes()
}

// benchLog returns a log in the format of Vault and its sidecar.
func benchLog(size int) []byte {
	random := rand.New(rand.NewPCG(1, 2))
	words := strings.Fields("core vault is unsealed listener started request path auth token lookup self remote address raft storage applied index heartbeat timeout reached election pod namespace default")
	var log bytes.Buffer
	for log.Len() < size {
		fmt.Fprintf(&log, `{"time":"2026-10-12T16:%02d:%02d.%06dZ","level":"INFO","msg":"`, random.IntN(60), random.IntN(60), random.IntN(1e6))
		for range 4 + random.IntN(16) {
			log.WriteString(words[random.IntN(len(words))] + " ")
		}
		fmt.Fprintf(&log, "\",\"id\":\"%016x%016x\",\"n\":%d}\n", random.Uint64(), random.Uint64(), random.IntN(1e6))
	}
	return log.Bytes()
}

func benchScanner(b *testing.B, s *Scanner, path string) {
	before := testutil.CPUTime(b)
	for b.Loop() {
		file, err := os.Open(path)
		if err != nil {
			b.Fatal(err)
		}
		found, err := s.Scan(file)
		_ = file.Close()
		if err != nil || len(found) > 0 {
			b.Fatalf("found %v (%v)", found, err)
		}
	}
	rate(b, testutil.CPUTime(b)-before)
}

// benchCommand runs a program that must find nothing (exit code 1) and measures its CPU time, which includes its small
// startup cost.
func benchCommand(b *testing.B, name string, args ...string) {
	if _, err := exec.LookPath(name); err != nil {
		b.Skipf("%s is not on this machine", name)
	}
	var used time.Duration
	for b.Loop() {
		cmd := exec.Command(name, args...)
		cmd.Env = append(os.Environ(), "LC_ALL=C")
		out, err := cmd.CombinedOutput()
		exit, ok := errors.AsType[*exec.ExitError](err)
		if !ok || exit.ExitCode() != 1 {
			b.Fatalf("%s: %v: %s", name, err, out)
		}
		used += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	rate(b, used)
}

// rate reports the throughput per second of CPU time, as the last metric.
func rate(b *testing.B, used time.Duration) {
	b.ReportMetric(float64(benchSize)*float64(b.N)/used.Seconds()/1e6, "MB/s-core")
}
