package prompt

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func describing(text string, err error) func() (string, error) {
	return func() (string, error) { return text, err }
}

func TestOnlyYesConfirms(t *testing.T) {
	for answer, want := range map[string]error{
		"y\n": nil, " YES\r\n": nil, "\n": ErrDeclined, "no\n": ErrDeclined, "yes?\n": ErrDeclined, "": ErrDeclined,
	} {
		var screen strings.Builder
		request := Request{Named: true, Describe: describing("deletes the active pod", nil)}
		err := request.decide(t.Context(), onStreams(strings.NewReader(answer), &screen), "pass --yes")
		if !errors.Is(err, want) {
			t.Errorf("answer %q: %v, want %v", answer, err, want)
		}
		NewWithT(t).Expect(screen.String()).To(MatchRegexp(`(?s)deletes the active pod.*\[y/N\]`))
	}
}

func TestAnInterruptDeclines(t *testing.T) {
	silent, user := io.Pipe()
	defer user.Close()
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	err := Request{Describe: describing("a fault", nil)}.decide(interrupted, onStreams(silent, io.Discard), "")
	NewWithT(t).Expect(err).To(MatchError(ErrDeclined))
}

func TestWithoutAUser(t *testing.T) {
	unreachable := errors.New("the cluster is unreachable")
	for name, c := range map[string]struct {
		request Request
		want    error
	}{
		"a named cluster":           {Request{Named: true}, nil},
		"the environment's cluster": {Request{Describe: describing("a fault", nil)}, ErrDeclined},
		"no disruption":             {Request{Describe: describing("", nil)}, nil},
		"no plan":                   {Request{Describe: describing("", unreachable)}, unreachable},
	} {
		err := c.request.decide(t.Context(), nil, "pass --yes")
		if !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
