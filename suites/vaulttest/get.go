package vaulttest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
)

// The number of characters that remain of the beginning and the end of a long error message.
const messageHead, messageTail = 200, 300

// Get returns a function for [Vault.Inject] that requests url, and fails unless the status is 2xx.
func Get(url string) func(context.Context) error {
	transport := &http.Transport{} // without a proxy
	return func(ctx context.Context) error {
		_, err := fetch(ctx, transport, url)
		if err != nil && len(err.Error()) > messageHead+messageTail {
			return shortError{shorten(err.Error()), err}
		}
		return err
	}
}

// fetch returns the body of a 2xx response. The error has the whole body of any other response, because a secret
// value can be redacted only before it is cut.
func fetch(ctx context.Context, transport http.RoundTripper, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	if response.StatusCode/100 != 2 {
		return "", fmt.Errorf("%s: %s", response.Status, body)
	}
	return string(body), err
}

// shortError replaces the message of an error.
type shortError struct {
	message string
	cause   error
}

func (e shortError) Error() string { return e.message }
func (e shortError) Unwrap() error { return e.cause }

// apiErrorPrefix is what Vault's Go client puts before the path and the status code of a failed request.
var apiErrorPrefix = regexp.MustCompile(`Error making API request\.(?:\s|\\n)+URL: (\w+) https?://[^/\s]+`)

// shorten returns a message on one line. It keeps the end of a long one, which has the innermost error.
func shorten(message string) string {
	text := []rune(strings.Join(strings.Fields(apiErrorPrefix.ReplaceAllString(message, "$1 ")), " "))
	if len(text) <= messageHead+messageTail {
		return string(text)
	}
	return string(text[:messageHead]) + " … " + string(text[len(text)-messageTail:])
}
