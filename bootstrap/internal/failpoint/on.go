//go:build failpoints

// Package failpoint lets a test build kill or stop the sidecar at a named point. In other builds Hit does nothing.
package failpoint

import (
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
)

var (
	at, record string
	file       sync.Mutex
	stopped    sync.Once
)

// Flags adds the flags that select or record failpoints in a test build.
func Flags(fs *flag.FlagSet) {
	fs.StringVar(&at, "failpoints", "", "kill the process with SIGKILL at the named failpoint; term:NAME sends SIGTERM instead and continues")
	fs.StringVar(&record, "failpoints-record", "", "append the name of each failpoint reached to this file, one per line")
}

// Hit marks a named failpoint, and terminates the process if it is the selected one.
func Hit(name string) {
	if record != "" {
		if err := write(name); err != nil {
			panic(err) // a test without its record proves nothing
		}
	}
	awaitTest(name)
	if name == at {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
	if chosen, ok := strings.CutPrefix(at, "term:"); ok && name == chosen {
		stopped.Do(func() { _ = syscall.Kill(os.Getpid(), syscall.SIGTERM) })
	}
}

// awaitTest reports a failpoint to the test that listens on the Unix socket FAILPOINT_SOCKET, and waits until it closes
// the connection. The test can inject any fault in the meantime.
func awaitTest(name string) {
	socket := os.Getenv("FAILPOINT_SOCKET")
	if socket == "" {
		return
	}
	conn, err := net.Dial("unix", socket)
	if err != nil {
		panic(err) // the test would miss its moment
	}
	defer conn.Close()
	fmt.Fprintln(conn, name)
	_, _ = io.Copy(io.Discard, conn) // an error also means that the test has closed it
}

func write(name string) error {
	file.Lock()
	defer file.Unlock()
	f, err := os.OpenFile(record, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("recording failpoint %s: %w", name, err)
	}
	defer f.Close()
	if _, err := f.WriteString(name + "\n"); err != nil {
		return fmt.Errorf("recording failpoint %s: %w", name, err)
	}
	return nil
}
