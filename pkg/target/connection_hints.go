package target

import (
	"fmt"
	"net/http"
	"strings"
)

// hintTransport is a RoundTripper that adds a remediation to known connection errors.
type hintTransport struct {
	http.RoundTripper
	host string // the only address on which Vault listens; empty if a port-forward can reach it
}

func (e hintTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := e.RoundTripper.RoundTrip(request)
	if err != nil {
		err = withHint(err, e.host)
	}
	return response, err
}

// withHint matches on the messages of crypto/tls, which has no types for these errors, and of the kubelet.
func withHint(err error, host string) error {
	const second = `set port in a target file to the port of a second "tcp" listener on 127.0.0.1`
	switch text := err.Error(); {
	case strings.Contains(text, "remote error: tls: certificate required"), strings.Contains(text, "remote error: tls: bad certificate"):
		return fmt.Errorf("Vault's listener requires a client certificate (tls_require_and_verify_client_cert), "+
			"and vaultproof has none: %s that does not require one: %w", second, err)
	case host != "" && strings.Contains(text, "refused"):
		return fmt.Errorf("Vault listens only on %s, which a port-forward cannot reach: %s: %w", host, second, err)
	}
	return err
}
