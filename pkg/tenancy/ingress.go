package tenancy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// httpsPort is the port used with public host names.
const httpsPort = 443

// clientTimeout limits a tenant's request unless its context has an earlier deadline.
const clientTimeout = 10 * time.Second

// idleConnections is the size of the idle connection pool. It allows 50 logins per second without a handshake each.
const idleConnections = 64

// ErrNoIngress means that no Ingress or TLSRoute passes TLS through to Vault.
var ErrNoIngress = errors.New("tenants cannot reach Vault: no Ingress or TLSRoute passes TLS through to it")

// IngressClient connects tenants to Vault, always through the ingress. TLS terminates in the Vault pod, whose
// certificate is verified.
type IngressClient struct {
	// Object names the ingress resource, such as "Ingress ingress/vault".
	Object string
	// Host is the public name, which Vault's certificate must include. Address is the base URL.
	Host, Address string

	dialer    *Way
	transport *http.Transport
	client    *api.Client
}

// OpenIngress finds a target's ingress. It returns ErrNoIngress if the target has no ingress.
func OpenIngress(ctx context.Context, t *target.Target) (*IngressClient, error) {
	services := append([]string{t.ActiveService, t.HeadlessService}, t.ClientServices...)
	discovered, err := ingress.Find(ctx, t.Config, t.Client, ingress.Vault{Namespace: t.Namespace, Services: services})
	if err != nil {
		return nil, fmt.Errorf("finding Vault's ingress: %w", err)
	}
	discovered.Doors = ingress.Dialable(ctx, discovered.Doors)
	for _, configured := range t.Ingress {
		discovered.Doors = append(discovered.Doors, ingress.Told(configured.Host, configured.Address))
	}
	config, err := t.TLS()
	if err != nil {
		return nil, err
	}
	return newIngressClient(discovered.Doors, config)
}

// newIngressClient uses the first ingress that passes TLS through and has an endpoint. config contains the roots that verify
// Vault's certificate.
func newIngressClient(routes []ingress.Route, config *tls.Config) (*IngressClient, error) {
	missing := ErrNoIngress
	for _, found := range routes {
		switch {
		case !found.Passthrough || found.Name() == "":
		case len(found.Entries) > 0:
			return Through(found, config)
		case len(found.NotDialed) > 0:
			missing = fmt.Errorf("cannot connect through %s: %w; add its host and address under ingress in a target file", found.Object, found.NotDialed[0])
		}
	}
	return nil, missing
}

// Through returns an IngressClient for a known ingress. config contains the roots that verify Vault's certificate.
func Through(found ingress.Route, config *tls.Config) (*IngressClient, error) {
	host := found.Name()
	address := "https://" + net.JoinHostPort(host, strconv.Itoa(httpsPort))
	d := &IngressClient{Object: found.Object, Host: host, Address: address, dialer: dialerFor(found)}
	return d, d.prepare(config)
}

func (d *IngressClient) prepare(config *tls.Config) (err error) {
	config = config.Clone()
	config.ServerName = d.Host
	d.transport = &http.Transport{
		DialContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return d.dialer.Dial(ctx) },
		TLSClientConfig:     config,
		TLSHandshakeTimeout: clientTimeout,
		MaxIdleConns:        idleConnections, MaxIdleConnsPerHost: idleConnections,
		IdleConnTimeout: time.Minute,
	}
	d.client, err = vaultclient.New(&api.Config{
		Address:    d.Address,
		HttpClient: &http.Client{Transport: target.NoRedirects(d.transport)},
		Timeout:    clientTimeout,
	}, "")
	return err
}

// Multiplexed returns a copy with its own connections, which use HTTP/2 if Vault supports it. A request that times
// out then does not close its connection.
func (d *IngressClient) Multiplexed() (*IngressClient, error) {
	m := &IngressClient{Object: d.Object, Host: d.Host, Address: d.Address, dialer: d.dialer}
	if err := m.prepare(d.transport.TLSClientConfig); err != nil {
		return nil, err
	}
	m.transport.ForceAttemptHTTP2 = true
	return m, nil
}

// Dial opens a connection through the ingress, without a TLS handshake.
func (d *IngressClient) Dial(ctx context.Context) (net.Conn, error) { return d.dialer.Dial(ctx) }

// Client returns a new Vault client that connects through the ingress with the given token, which may be empty. It
// does not retry and ignores the environment.
func (d *IngressClient) Client(token string) (*api.Client, error) {
	client, err := d.client.Clone()
	if err != nil {
		return nil, fmt.Errorf("preparing a Vault client for %s: %w", d.Object, err)
	}
	client.ClearNamespace()
	client.ClearToken()
	if token != "" {
		client.SetToken(token)
	}
	return client, nil
}

// Close closes idle connections.
func (d *IngressClient) Close() { d.transport.CloseIdleConnections() }

// Way dials the first of several endpoints that works, starting with the last successful one.
type Way struct {
	dials []func(context.Context) (net.Conn, error)
	last  atomic.Int64
}

// NewWay returns a Way for the given dial functions, in order of preference.
func NewWay(dials ...func(context.Context) (net.Conn, error)) *Way { return &Way{dials: dials} }

// dialerFor returns a Way that dials any of the pods or addresses that serve an ingress.
func dialerFor(d ingress.Route) *Way {
	w := NewWay()
	for _, entry := range d.Entries {
		w.dials = append(w.dials, entry.DialTLS)
	}
	return w
}

// Dial tries each entry once.
func (w *Way) Dial(ctx context.Context) (net.Conn, error) {
	var errs []error
	first := int(w.last.Load())
	for i := range w.dials {
		n := (first + i) % len(w.dials)
		conn, err := w.dials[n](ctx)
		if err == nil {
			w.last.Store(int64(n))
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}
