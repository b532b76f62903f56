// Package prompt decides whether the user has consented to a disruption, and asks if a user is present.
package prompt

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

// timeout ends a prompt on a terminal that no one watches.
const timeout = 10 * time.Minute

// Prompt prints a description, asks whether to continue, and reports whether the user answered yes.
type Prompt func(ctx context.Context, description string) bool

// onStreams returns a prompt that uses two streams.
func onStreams(in io.Reader, out io.Writer) Prompt {
	return func(ctx context.Context, description string) bool {
		_, err := fmt.Fprint(out, description, "\nThese disruptions affect every client of this Vault. Continue? [y/N] ")
		if err != nil {
			return false
		}
		answer := make(chan string, 1)
		go func() {
			line, _ := bufio.NewReader(in).ReadString('\n') // the end of the input is a no
			answer <- strings.ToLower(strings.TrimSpace(line))
		}()
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		select {
		case a := <-answer:
			return a == "y" || a == "yes"
		case <-ctx.Done():
			_, _ = fmt.Fprintln(out)
			return false
		}
	}
}

// ErrDeclined means that the user did not consent to faults.
var ErrDeclined = errors.New("the faults were not confirmed, so none was injected")

// Request describes the faults that are about to be injected.
type Request struct {
	// Yes means that the user has consented in advance.
	Yes bool
	// Named means that the user named the cluster. Otherwise $KUBECONFIG, the current context or the service account of a
	// pod selected it, which can happen by accident.
	Named bool
	// Command means that the caller is a command, even if a test runs it.
	Command bool
	// Describe returns the text of the prompt, or "" if nothing requires consent. It is called only if it is needed.
	Describe func() (string, error)
}

// Consent returns nil if faults may be injected, and otherwise an error that wraps [ErrDeclined] or is that of Describe.
// A user who is present is always asked. Without one, naming the cluster is the consent.
func Consent(ctx context.Context, r Request) error {
	inTest := testing.Testing() && !r.Command
	if r.Yes || inTest && confirmedInAdvance() {
		return nil
	}
	if inTest {
		return r.decide(ctx, forTest(), "pass --yes or set "+YesEnv+"=true")
	}
	return r.decide(ctx, forCommand(), "pass --yes")
}

// decide is Consent after the prompt was chosen. ask is nil if the process runs unattended.
func (r Request) decide(ctx context.Context, ask Prompt, inAdvance string) error {
	if ask == nil && r.Named {
		return nil
	}
	description, err := r.Describe()
	switch {
	case err != nil || description == "":
		return err
	case ask == nil:
		return fmt.Errorf("%w: only the environment selected this cluster, and no user can answer a prompt. "+
			"To confirm them, %s:\n\n%s", ErrDeclined, inAdvance, description)
	case !ask(ctx, description):
		return fmt.Errorf("%w: answer yes, or %s", ErrDeclined, inAdvance)
	}
	return nil
}
