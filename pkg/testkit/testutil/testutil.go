// Package testutil has the helpers that the tests of all folders share.
// Not intended for use outside vaultproof.
package testutil

import (
	"bytes"
	"context"
	"io/fs"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	pollInterval = 20 * time.Millisecond
	// timeout is long enough for a Vault on a busy machine.
	timeout = 2 * time.Minute
)

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// WantError fails the test case name unless err contains want. If want is empty, err must be nil.
func WantError(t testing.TB, name string, err error, want string) {
	t.Helper()
	switch {
	case want == "" && err != nil:
		t.Errorf("%s: got the error %q, want none", name, err)
	case want != "" && err == nil:
		t.Errorf("%s: got no error, want one with %q", name, want)
	case want != "" && !strings.Contains(err.Error(), want):
		t.Errorf("%s: got the error %q, want one with %q", name, err, want)
	}
}

// Within reports whether a condition becomes true in time. It also works during the cleanup of a test.
func Within(limit time.Duration, condition func() bool) bool {
	err := wait.PollUntilContextTimeout(context.Background(), pollInterval, limit, true, func(context.Context) (bool, error) {
		return condition(), nil
	})
	return err == nil || condition() // the machine may have stalled since the last attempt
}

// TimeLeft returns how long a wait that only detects a hang may take: until shortly before go test's -timeout, so that
// the test can still report what it waited for. It must not be called in a synctest bubble.
func TimeLeft(t *testing.T) time.Duration {
	deadline, limited := t.Deadline()
	if !limited {
		return math.MaxInt64
	}
	return time.Until(deadline) / 10 * 9
}

// Eventually waits for a condition, and ends the test if it does not become true.
func Eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !Within(timeout, condition) {
		t.Fatalf("timed out after %s: %s", timeout, what)
	}
}

// Retry repeats an attempt until it succeeds, and ends the test with the last error if it does not.
func Retry(t testing.TB, what string, attempt func() error) {
	t.Helper()
	var last error
	if !Within(timeout, func() bool { last = attempt(); return last == nil }) {
		t.Fatalf("timed out after %s: %s: %v", timeout, what, last)
	}
}

// Expiring returns a context that exceeds its deadline when expire is called, so that a test can place a timeout after
// an event instead of racing it. expire may be called more than once.
func Expiring() (ctx context.Context, expire func()) {
	done := make(chan struct{})
	return expiring{context.Background(), done}, sync.OnceFunc(func() { close(done) })
}

type expiring struct {
	context.Context
	done chan struct{}
}

func (e expiring) Done() <-chan struct{} { return e.done }

func (e expiring) Err() error {
	select {
	case <-e.done:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// WriteFile creates a file and its directory, and returns the path.
func WriteFile(t testing.TB, path, content string) string {
	t.Helper()
	Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	Must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// FakeProgram puts a script first on the PATH until the test ends.
func FakeProgram(t testing.TB, name, script string) {
	t.Helper()
	dir := t.TempDir()
	Must(t, os.WriteFile(filepath.Join(dir, name), []byte(script), 0o755))
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
}

// Serve accepts TCP connections on loopback until the test ends, and returns the address. Each connection is passed
// to handle in its own goroutine, and then closed.
func Serve(t testing.TB, handle func(net.Conn)) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	Must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				handle(conn)
			}()
		}
	}()
	return listener.Addr().String()
}

// CPUTime returns the CPU time that this process has used.
func CPUTime(t testing.TB) time.Duration {
	t.Helper()
	var used syscall.Rusage
	Must(t, syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// Buffer is a buffer that is safe for concurrent use.
type Buffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

// Write implements io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

// String returns the contents.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// Generated reports whether a directory holds the output of a tool. Tests that walk the source tree skip it.
func Generated(entry fs.DirEntry) bool {
	return entry.IsDir() && slices.Contains([]string{".git", ".terraform", "artifacts", "bin", "dist"}, entry.Name())
}
