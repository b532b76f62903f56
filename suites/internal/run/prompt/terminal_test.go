package prompt

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/testkit/testterminal"
)

var (
	role = flag.String("role", "", "internal: what this process does instead of running the tests")
	_    = flag.Bool("yes", false, "stands for the flag of a run")
)

func TestMain(m *testing.M) {
	flag.Parse()
	switch *role {
	case "":
		os.Exit(m.Run())
	case "background":
		if err := syscall.Setpgid(0, 0); err != nil {
			panic(err)
		}
	}
	err := Consent(context.Background(), Request{Command: *role == "command", Describe: describing("Context: staging\n", nil)})
	if err != nil && strings.Contains(err.Error(), "no user can answer") {
		fmt.Println("unattended")
	} else {
		fmt.Println(err == nil)
	}
}

func TestPromptOnATerminal(t *testing.T) {
	const test = `"$0" --role test`
	for name, c := range map[string]struct{ script, answer, want string }{
		"yes":                     {test, "y\n", "true"},
		"no":                      {test, "n\n", "false"},
		"Enter":                   {test, "\n", "false"},
		"Ctrl-D":                  {test, "\x04", "false"},
		"a false variable":        {"VAULTPROOF_YES=false " + test, "n\n", "false"},
		"the variable":            {"VAULTPROOF_YES=true " + test, "", "true"},
		"the flag":                {test + " --yes", "", "true"},
		"CI":                      {"CI=true " + test, "n\n", "unattended"},
		"nohup":                   {"trap '' HUP; " + test, "n\n", "unattended"},
		"piped input":             {"echo | " + test, "n\n", "unattended"},
		"a background job":        {`"$0" --role background & wait`, "n\n", "unattended"},
		"a command":               {`"$0" --role command </dev/tty 2>/dev/tty`, "y\n", "true"},
		"a command without input": {`"$0" --role command 2>/dev/tty`, "n\n", "unattended"},
		"concurrent packages":     {test + " & " + test + " & " + test + "; wait", "y\n", "true\ntrue\ntrue"},
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			cmd := exec.CommandContext(t.Context(), "sh", "-c", c.script, os.Args[0])
			screen := testterminal.Attach(t, cmd, c.answer)
			g.Expect(cmd.Output()).To(BeEquivalentTo(c.want + "\n"))
			g.Expect(strings.Contains(screen(), "Context: staging")).To(Equal(c.want != "unattended" && c.answer != ""))
		})
	}
}

func TestNoPromptWithoutAControllingTerminal(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "--role", "test")
	cmd.Env = []string{}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	NewWithT(t).Expect(cmd.Output()).To(BeEquivalentTo("unattended\n"))
}

func TestUnansweredPromptIsDeclined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent, user := io.Pipe()
		defer user.Close()
		NewWithT(t).Expect(onStreams(silent, io.Discard)(t.Context(), "")).To(BeFalse())
	})
}
