package run

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
)

// TestSignalled is the process that TestAClosedTerminalInterruptsOnce starts.
func TestSignalled(t *testing.T) {
	if os.Getenv("SIGNALLED") == "" {
		t.Skip("helper process of another test")
	}
	outer, stop := NotifyContext(t.Context())
	defer stop()
	ctx, stop := NotifyContext(outer) // as the program and the run in it do
	defer stop()
	heard, last := make(chan os.Signal, 9), make(chan os.Signal, 1)
	signal.Notify(heard, os.Interrupt, syscall.SIGTERM) // as Ginkgo does
	signal.Notify(last, syscall.SIGUSR1)
	send := func(s syscall.Signal) {
		if err := syscall.Kill(os.Getpid(), s); err != nil {
			t.Fatal(err)
		}
	}
	send(syscall.SIGHUP)
	if !signal.Ignored(syscall.SIGHUP) {
		<-ctx.Done()
		send(syscall.SIGHUP)
	}
	send(syscall.SIGUSR1)
	<-last
	_, err := fmt.Println("undone")
	fmt.Fprintf(os.Stderr, "interrupted %d times, %v, %v", len(heard), ctx.Err(), err)
	os.Exit(0)
}

func TestAClosedTerminalInterruptsOnce(t *testing.T) {
	// Under nohup, the child processes would inherit the ignored SIGHUP. A handler is not inherited.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	for name, c := range map[string]struct{ shell, want string }{
		"closed": {`exec "$0" "$@"`, "interrupted 1 times, context canceled, write /dev/stdout: broken pipe"},
		"nohup":  {`trap "" HUP; exec "$0" "$@"`, "interrupted 0 times, <nil>, write /dev/stdout: broken pipe"},
	} {
		t.Run(name, func(t *testing.T) {
			reader, writer, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer writer.Close()
			reader.Close() // like `tee`, which exits on an interrupt
			process := exec.CommandContext(t.Context(), "sh", "-c", c.shell, os.Args[0], "-test.run=^TestSignalled$")
			process.Env = append(os.Environ(), "SIGNALLED=yes")
			var output bytes.Buffer
			process.Stdout, process.Stderr = writer, &output
			if err := process.Run(); err != nil || output.String() != c.want {
				t.Errorf("the process exited with %v and printed %q, want %q", err, output.String(), c.want)
			}
		})
	}
}
