package terraform

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"
)

const (
	// requestTimeout bounds one request past the tool.
	requestTimeout = 30 * time.Second
	// retries of one that meets an election: as many as the provider makes.
	retries = 2
)

// Vault is the one that modules are applied to.
type Vault struct {
	// Address is the base URL, https.
	Address string
	// ServerName is what its certificate must be for; empty means the host in Address.
	ServerName string
	// CA verifies its certificate, as PEM; empty means the system's roots.
	CA []byte
	// Dial, if set, opens connections to it in place of the network: through an ingress, for
	// instance, whose name this machine cannot resolve.
	Dial func(context.Context) (net.Conn, error)
	// Token is asked for before each command. What it returns is overwritten afterwards.
	Token func(context.Context) ([]byte, error)
}

// client speaks to Vault past the tool, by the same address and with the same token. The function
// returned closes its connections.
func (v Vault) client(address, token string) (*api.Client, func(), error) {
	config := &tls.Config{ServerName: v.ServerName, MinVersion: tls.VersionTLS12}
	if len(v.CA) > 0 {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(v.CA) {
			return nil, nil, errors.New("Vault's CA bundle contains no PEM certificate")
		}
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config}
	if v.Dial != nil {
		// A standby redirects to the api_addr of the active pod, which is valid only inside the cluster.
		transport.Proxy = nil
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return v.Dial(ctx) }
	}
	client, err := api.NewClient(&api.Config{Address: address, HttpClient: &http.Client{Transport: transport}, Timeout: requestTimeout, MaxRetries: retries})
	if err != nil {
		return nil, nil, fmt.Errorf("preparing a Vault client: %w", err)
	}
	client.ClearNamespace()
	client.SetToken(token)
	return client, transport.CloseIdleConnections, nil
}
