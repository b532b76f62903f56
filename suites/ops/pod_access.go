package ops

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// command is a script to run in a pod's Vault container, as Vault's user.
type command struct {
	script string // run with sh -c
	args   []string
	stdin  io.Reader
	stdout io.Writer
}

// run executes the command and waits for it to exit.
func (c command) run(ctx context.Context, t *target.Target, pod string) error {
	return t.Exec(ctx, pod, c.stdin, c.stdout, append([]string{"sh", "-c", c.script, "sh"}, c.args...)...)
}

// chainOf returns the certificate chain that a pod presents on its API port, leaf first.
func chainOf(ctx context.Context, t *target.Target, pod string) ([]*x509.Certificate, error) {
	client, done, err := t.Pod(ctx, pod)
	if err != nil {
		return nil, err
	}
	defer done()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, client.Address()+"/v1/sys/seal-status", http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("building a request for pod %s: %w", pod, err)
	}
	response, err := client.CloneConfig().HttpClient.Do(request)
	if err != nil {
		return nil, fmt.Errorf("fetching the certificate of pod %s: %w", pod, err)
	}
	defer response.Body.Close()
	if response.TLS == nil || len(response.TLS.PeerCertificates) == 0 {
		return nil, fmt.Errorf("pod %s presents no certificate", pod)
	}
	return response.TLS.PeerCertificates, nil
}
