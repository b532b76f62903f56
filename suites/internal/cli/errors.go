package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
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

// withoutSecrets redacts an error, because a token or an unseal key may have been passed in place of any argument. Only
// the keys among the arguments are redacted: a digest or a path from another source can have the same form.
func withoutSecrets(err error, args []string) error {
	if err == nil {
		return nil
	}
	text := vaulthcl.RedactLog(string(report.Redact([]byte(err.Error()))))
	for _, arg := range args {
		for _, word := range argumentWord.FindAllString(arg, -1) {
			if bounded.Redact(word) == "[redacted]" && !isPath(word) {
				text = regexp.MustCompile(`(?i)`+regexp.QuoteMeta(strings.TrimSuffix(word, "="))+`=?`).ReplaceAllString(text, "[redacted]")
			}
		}
	}
	return withText(err, text)
}

// argumentWord matches the parts of an argument that may be a key, as in --flag=KEY or KEY,KEY. It includes a prefix
// such as sha256:, which shows that the rest is not a key.
var argumentWord = regexp.MustCompile(`[\w+/][\w+/.:-]*=?`)

// isPath reports whether a word names a file in an existing directory. The base64 alphabet includes the slash.
func isPath(word string) bool {
	dir := filepath.Dir(word)
	_, err := os.Stat(dir)
	return err == nil && dir != "." && dir != "/"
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
