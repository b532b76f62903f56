// Package testterminal runs a process on a pseudoterminal, to test its prompts.
// Not intended for use outside vaultproof.
package testterminal

import (
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/creack/pty"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Question ends every prompt.
const Question = "[y/N]"

// Attach gives cmd a new controlling terminal on which a user gives the same answer to every prompt. As under go test,
// the standard streams are not connected to it. cmd inherits no setting that suppresses a prompt. The returned function
// returns the text on the terminal; call it after the process has exited.
func Attach(t testing.TB, cmd *exec.Cmd, answer string) (screen func() string) {
	t.Helper()
	user, terminal, err := pty.Open()
	testutil.Must(t, err)
	t.Cleanup(func() {
		_ = terminal.Close() // screen may have closed it
		testutil.Must(t, user.Close())
	})
	cmd.Env = slices.Concat(cmd.Environ(), []string{"CI=", "VAULTPROOF_YES="})
	cmd.ExtraFiles = []*os.File{terminal}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true, Ctty: 3} // the first of ExtraFiles
	if signal.Ignored(syscall.SIGHUP) {
		// Under nohup, a child inherits the ignored signal unless this process handles it.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	}
	shown := make(chan string, 1)
	go func() { shown <- answerPrompts(user, answer) }()
	return func() string {
		testutil.Must(t, terminal.Close())
		return <-shown
	}
}

// answerPrompts returns the text on the terminal once no process has it open.
func answerPrompts(user *os.File, answer string) string {
	var text strings.Builder
	chunk, answered := make([]byte, 4096), 0
	for {
		n, err := user.Read(chunk)
		text.Write(chunk[:n])
		if err != nil {
			return text.String()
		}
		for ; answered < strings.Count(text.String(), Question); answered++ {
			_, _ = user.WriteString(answer) // the process may have exited
		}
	}
}
