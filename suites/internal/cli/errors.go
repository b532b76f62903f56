package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

// printError prints the error that ends the program. Further lines are marked, so that a line break in quoted text
// cannot forge a line of output.
func printError(stderr io.Writer, err error) {
	if errors.Is(err, sandbox.ErrManifests) {
		err = asOneLine(err)
	}
	_, _ = fmt.Fprintln(escaped(stderr), "vaultproof:", strings.ReplaceAll(err.Error(), "\n", "\n  | "))
}

// asOneLine escapes the line breaks in an error that is one sentence about the user's files.
func asOneLine(err error) error { return withText(err, bounded.Printable(err.Error())) }

// withText replaces the message of an error, and keeps its exit code.
func withText(err error, text string) error {
	if text == err.Error() {
		return err
	}
	return coded{errors.New(text), ExitCode(err)}
}

// withoutSecrets is [errortext.WithoutSecrets] for an error that keeps its exit code.
func withoutSecrets(err error, args []string) error {
	if err == nil {
		return nil
	}
	return withText(err, errortext.WithoutSecrets(err, args))
}

// withClusterCode gives every command the same exit code for an API server that cannot be used. A result about Vault,
// such as a leak, keeps its code.
func (c *Call) withClusterCode(err error) error {
	if result, ok := errors.AsType[coded](err); err == nil || ok && result.code == exitFailed || errors.Is(err, context.Canceled) {
		return err
	}
	if apierrors.IsUnauthorized(err) || apierrors.IsServiceUnavailable(err) || apierrors.IsInternalError(err) || apierrors.IsTimeout(err) || c.apiServerUnreachable(err) {
		return coded{err, exitInfrastructure}
	}
	return err
}

// apiServerUnreachable reports whether an error is a request to the selected cluster that got no response.
func (c *Call) apiServerUnreachable(err error) bool {
	request, ok := errors.AsType[*url.Error](err)
	if !ok {
		return false
	}
	config, err := c.restConfig()
	if err != nil {
		return false
	}
	server, _, badServer := rest.DefaultServerUrlFor(config)
	requested, badRequest := url.Parse(request.URL)
	return badServer == nil && badRequest == nil && requested.Host == server.Host
}
