// Package prompt decides whether the user has consented to a disruption, and asks if a user is present.
package prompt

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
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
