package target

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

var errClientCertificate = errors.New("Vault's listener requires a client certificate (tls_require_and_verify_client_cert)")

// isCertificateError reports whether either side of a connection rejected the other's certificate. Waiting does not
// change that.
func isCertificateError(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.Is(err, errClientCertificate)
}

// certificateError returns the first certificate error of a pod that is not being replaced, or nil.
func certificateError(states []PodState) error {
	for _, s := range states {
		if isCertificateError(s.Err) && s.Pod.DeletionTimestamp == nil {
			return s.Err
		}
	}
	return nil
}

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
		return fmt.Errorf("%w, and vaultproof has none: %s that does not require one: %w", errClientCertificate, second, err)
	case host != "" && strings.Contains(text, "refused"):
		return fmt.Errorf("Vault listens only on %s, which a port-forward cannot reach: %s: %w", host, second, err)
	}
	return err
}
