package alerts

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/api"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

// Server is a Prometheus, or another server with its API. TokenFile has an optional bearer token.
type Server struct{ Address, TokenFile string }

// Check validates a server without contacting it. Its error continues a sentence that starts with the name of the
// address's option, and omits the address, which may contain credentials.
func (s Server) Check() error {
	u, err := url.Parse(s.Address)
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return errors.New("must be a URL such as http://localhost:9090, with any user and password percent-encoded")
	case s.TokenFile == "":
		return nil
	case u.User != nil:
		return errors.New("has both a user and a token file: omit one of them")
	case s.tokenInPipe():
		return nil
	}
	_, err = s.readToken()
	if err != nil {
		return fmt.Errorf("has no usable token: %w", err)
	}
	return nil
}

// tokenInPipe reports whether the token can be read only once.
func (s Server) tokenInPipe() bool {
	file, err := os.Stat(bounded.ExpandHome(s.TokenFile))
	return err == nil && file.Mode()&fs.ModeNamedPipe != 0
}

func (s Server) readToken() ([]byte, error) {
	if s.TokenFile == "" {
		return nil, nil
	}
	return secretfile.ReadToken("the token file", s.TokenFile)
}

// client adds the token to each request, and rejects a partial list of alerts or rules.
type client struct {
	api.Client
	token func() ([]byte, error)
}

func newClient(s Server) (*client, error) {
	err := s.Check()
	if err != nil {
		return nil, err
	}
	c := &client{token: s.readToken} // each time, because a token may expire before the run ends
	if s.tokenInPipe() {
		c.token = sync.OnceValues(s.readToken)
	}
	noRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	c.Client, err = api.NewClient(api.Config{Address: s.Address, Client: &http.Client{CheckRedirect: noRedirect}})
	return c, err
}

func (c *client) Do(ctx context.Context, request *http.Request) (*http.Response, []byte, error) {
	token, err := c.token()
	if err != nil {
		return nil, nil, err
	}
	if token != nil {
		request.Header.Set("Authorization", "Bearer "+string(token))
	}
	response, body, err := c.Client.Do(ctx, request)
	if err != nil {
		return response, nil, err
	}
	var envelope struct {
		Status   string
		Warnings []string
	}
	_ = json.Unmarshal(body, &envelope)                                               // the API client reports an invalid response
	if token != nil && (envelope.Status != "success" || len(envelope.Warnings) > 0) { // a message may repeat the token
		body = bytes.ReplaceAll(body, token, []byte("[redacted]"))
		_ = json.Unmarshal(body, &envelope)
	}
	if path.Base(request.URL.Path) == "query" { // a series counts even in a partial result
		return response, body, nil
	}
	return response, body, checkComplete(envelope.Warnings)
}

// checkComplete returns an error for the warnings with which Thanos, or Prometheus with remote reads, marks a partial
// result. The parameter partial_response=false would prevent such results, but Google's API rejects it.
func checkComplete(warnings []string) error {
	for _, warning := range warnings {
		if !strings.HasPrefix(warning, "PromQL info:") { // advice, which some releases list among the warnings
			return fmt.Errorf("the result may be partial: %s", warning)
		}
	}
	return nil
}
