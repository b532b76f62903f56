package runner

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const (
	// requestTimeout limits one direct request to Vault.
	requestTimeout = 30 * time.Second
	// retries matches the provider's number of retries, for requests during a leader election.
	retries = 2
)

// Vault specifies the Vault that modules are applied to.
type Vault struct {
	// Address is the base URL. With Dial, only its scheme is used, and the default is https.
	Address string
	// ServerName is the name to verify in Vault's certificate. The default is the host in Address.
	ServerName string
	// CA contains the PEM certificates that verify Vault. The default is the system roots.
	CA []byte
	// Dial, if set, opens the connections to Vault, for example through an ingress whose name this machine cannot
	// resolve.
	Dial func(context.Context) (net.Conn, error)
	// Token is called before each command. The returned bytes are wiped afterward.
	Token func(context.Context) ([]byte, error)
}

// client returns a Vault client with the tool's address and token, and a function that closes its connections.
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
	client, err := vaultclient.New(&api.Config{
		Address: address, HttpClient: &http.Client{Transport: transport}, Timeout: requestTimeout, MaxRetries: retries,
	}, token)
	return client, transport.CloseIdleConnections, err
}
