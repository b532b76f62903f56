//go:build e2e

package oracle

import (
	"encoding/xml"
	"os"
	"strings"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
)

// The exit codes of the answers.
const answerGo, answerNo = 0, 1

// command is one call of `vaultproof upgrade`.
type command struct {
	*harness.Process
	v     *vault
	junit string
}

func (v *vault) command(step, image string, flags ...string) *command {
	c := &command{v: v, junit: v.file(step + ".xml")}
	args := []string{"upgrade", step, "--kubeconfig", harness.Kubeconfig(), "--target", v.file("target.yaml"), "--to", image, "--junit", c.junit}
	if step == "gate" {
		args = append(args, "--artifacts", v.file("gate-artifacts"))
	}
	c.Process = harness.Command(v.t, append(args, flags...)...)
	return c
}

// expect runs the command, and requires an answer.
func (c *command) expect(answer int) *command {
	c.v.t.Helper()
	c.Run()
	if c.ExitCode() != answer {
		c.v.t.Errorf("%s: exit code %d, want %d", c.Cmd, c.ExitCode(), answer)
	}
	return c
}

// failedChecks returns the IDs of the checks that failed.
func (c *command) failedChecks() (ids []string) {
	text, err := os.ReadFile(c.junit)
	harness.Must(c.v.t, err)
	var results struct {
		Cases []struct {
			Name    string    `xml:"name,attr"`
			Failure *struct{} `xml:"failure"`
		} `xml:"testsuite>testcase"`
	}
	harness.Must(c.v.t, xml.Unmarshal(text, &results))
	for _, result := range results.Cases {
		if id, _, _ := strings.Cut(result.Name, " "); result.Failure != nil {
			ids = append(ids, id)
		}
	}
	return ids
}
