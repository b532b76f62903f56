//go:build e2e

package oracle

import (
	"encoding/xml"
	"fmt"
	"os"
	"strings"

	"github.com/vaultproof/vaultproof/fixtures/harness"
)

// The answers, as the program prints them.
const (
	answerGo = "GO"
	answerNo = "NO"
)

// answers are indexed by exit code.
var answers = map[int]string{0: answerGo, 1: answerNo, 2: "CANNOT TELL"}

// command is one call of `vaultproof upgrade`.
type command struct {
	*harness.Process
	v     *vault
	junit string
}

func (v *vault) command(step, image string, flags ...string) *command {
	c := &command{v: v, junit: v.file(step + ".xml")}
	args := []string{"upgrade", step, "--kubeconfig", harness.Kubeconfig(), "--target", v.file("target.yaml"), "--to", image, "--junit", c.junit}
	c.Process = harness.Command(v.t, append(args, flags...)...)
	return c
}

// run runs the command and returns its answer.
func (c *command) run() string {
	c.Run()
	return c.answer()
}

// answer interprets the exit code.
func (c *command) answer() string {
	if answer, ok := answers[c.ExitCode()]; ok {
		return answer
	}
	return c.Cmd.ProcessState.String()
}

// findings returns the IDs and reasons of the failed checks. The printed output also names what passed.
func (c *command) findings() string {
	text, err := os.ReadFile(c.junit)
	harness.Must(c.v.t, err)
	var results struct {
		Cases []struct {
			Name    string `xml:"name,attr"`
			Failure *struct {
				Reason string `xml:",chardata"`
			} `xml:"failure"`
		} `xml:"testsuite>testcase"`
	}
	harness.Must(c.v.t, xml.Unmarshal(text, &results))
	var findings strings.Builder
	for _, result := range results.Cases {
		if id, _, _ := strings.Cut(result.Name, " "); result.Failure != nil {
			reason, _, _ := strings.Cut(result.Failure.Reason, "\nsource: ")
			_, _ = fmt.Fprintln(&findings, id, reason)
		}
	}
	return findings.String()
}
