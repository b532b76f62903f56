package prompt

import (
	"context"
	"errors"
	"flag"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const (
	// YesEnv confirms the faults of Go tests. Unlike a flag, it also works with `go test ./...`.
	YesEnv = "VAULTPROOF_YES"
	// controllingTerminal is the terminal of the process, whatever its standard streams are.
	controllingTerminal = "/dev/tty"
	// testTimeout is shorter than the default of `go test -timeout`, which ends a test without its cleanup.
	testTimeout  = 5 * time.Minute
	lockInterval = 100 * time.Millisecond
)

// forCommand returns a prompt on the standard streams, or nil if the process runs unattended.
func forCommand() Prompt {
	if !attended(os.Stdin) || !term.IsTerminal(int(os.Stderr.Fd())) {
		return nil
	}
	return onStreams(os.Stdin, os.Stderr)
}

// forTest returns a prompt on the controlling terminal, because go test and ginkgo connect standard input to /dev/null
// and capture the output. It returns nil if the process runs unattended.
func forTest() Prompt {
	if scripted() {
		return nil
	}
	asking.Lock() // closing the terminal would release the lock of a prompt in progress
	defer asking.Unlock()
	terminal, err := os.OpenFile(controllingTerminal, os.O_RDWR, 0)
	if err != nil {
		return nil
	}
	defer terminal.Close()
	if !attended(terminal) {
		return nil
	}
	return askOnControllingTerminal
}

// attended reports whether a person can answer on a file. Some CI systems attach a terminal, and a background process
// that reads from one is stopped.
func attended(file *os.File) bool {
	fd := int(file.Fd())
	if os.Getenv("CI") != "" || !term.IsTerminal(fd) {
		return false
	}
	foreground, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	return err == nil && foreground == unix.Getpgrp()
}

func confirmedInAdvance() bool {
	fromEnv, _ := strconv.ParseBool(os.Getenv(YesEnv)) // any other value keeps the prompt
	yes := flag.Lookup("yes")
	return fromEnv || yes != nil && yes.Value.String() == "true"
}

// underNohup is read at startup, because a run later handles SIGHUP itself.
var underNohup = signal.Ignored(unix.SIGHUP)

// scripted reports whether the test runs under nohup, or reads its input from a pipe or a file.
func scripted() bool {
	input, err := os.Stdin.Stat()
	return underNohup || err == nil && input.Mode()&os.ModeCharDevice == 0
}

// asking is held during a prompt, because lockTerminal excludes only other processes.
var asking sync.Mutex

func askOnControllingTerminal(ctx context.Context, description string) bool {
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	asking.Lock()
	defer asking.Unlock()
	terminal, err := os.OpenFile(controllingTerminal, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer terminal.Close() // releases the lock, and ends a pending read
	for !lockTerminal(terminal) {
		if timeline.Sleep(ctx, lockInterval) != nil {
			return false
		}
	}
	return onStreams(terminal, terminal)(ctx, "\n"+description)
}

// lockTerminal returns false while another process prompts on the terminal. go test runs packages concurrently, and the
// answer for one cluster must not confirm another. A system that cannot lock a terminal prompts without the lock.
func lockTerminal(terminal *os.File) bool {
	session, sessionErr := unix.Getsid(0)
	conn, err := terminal.SyscallConn()
	if sessionErr != nil || err != nil {
		return true
	}
	// All terminals share the file /dev/tty, so each session locks its own byte.
	lock := unix.Flock_t{Type: unix.F_WRLCK, Start: int64(session), Len: 1}
	_ = conn.Control(func(fd uintptr) { err = unix.FcntlFlock(fd, unix.F_SETLK, &lock) }) // the file is open
	return !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EACCES)
}
