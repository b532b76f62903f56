package custody

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	secretmanager "cloud.google.com/go/secretmanager/apiv1"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
	"google.golang.org/api/option"
	gtransport "google.golang.org/api/transport/grpc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

// Config specifies the Secret Manager server and the credentials to use.
type Config struct {
	// Project is the ID or number of the Google Cloud project that contains the secrets.
	Project string
	// Region restricts new secrets to one region, such as europe-west1. If it is empty, secrets use
	// automatic replication, which an organization policy may forbid.
	Region string
	// Endpoint is the host:port of a Secret Manager server. If it is empty, the client connects to
	// Google with Application Default Credentials and ignores the fields below.
	Endpoint string
	// CAPEM contains the CA certificates that verify the endpoint. If it is empty, CAFile is read for
	// each new connection. If both are empty, the system roots are used.
	CAPEM  []byte
	CAFile string
	// TokenFile is the path of the bearer token. It is read for each call, so a rotated projected
	// token takes effect immediately.
	TokenFile string
	// TokenSource supplies the bearer token instead of TokenFile.
	TokenSource oauth2.TokenSource
	// Audience is the audience that the token must have. If it is empty, only the server checks it.
	Audience string
	// Dial, if set, resolves Endpoint and opens the connections to it.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Dial creates a Client and returns only configuration errors. It connects lazily, so an
// unreachable endpoint causes ErrUnavailable on the first call.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	if cfg.Project == "" {
		return nil, errors.New("custody: no project is configured: set the project that contains the secrets")
	}
	if cfg.Endpoint == "" {
		api, err := dialGoogle(ctx)
		if err != nil {
			return nil, fmt.Errorf("custody: connecting to Google Secret Manager (set up Application Default Credentials or Workload Identity): %w", err)
		}
		return &Client{api: api, project: cfg.Project, region: cfg.Region}, nil
	}
	conn, err := dialEndpoint(cfg)
	if err != nil {
		return nil, err
	}
	api, err := secretmanager.NewClient(ctx, option.WithGRPCConn(conn))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("custody: creating the Secret Manager client for %s: %w", cfg.Endpoint, err), conn.Close())
	}
	return &Client{api: api, project: cfg.Project, region: cfg.Region}, nil
}

// fastReconnect reconnects within seconds of a server's recovery, instead of gRPC's default of up to two minutes.
var fastReconnect = grpc.WithConnectParams(grpc.ConnectParams{
	Backoff:           backoff.Config{BaseDelay: 200 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 3 * time.Second},
	MinConnectTimeout: 3 * time.Second,
})

// keepaliveAfter detects a peer that disappeared without closing the connection. It sends a ping when a call has
// been idle for the given duration.
func keepaliveAfter(silence time.Duration) grpc.DialOption {
	return grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: silence, Timeout: 5 * time.Second})
}

// dialGoogle prepares a connection to Google's own endpoint.
func dialGoogle(ctx context.Context, more ...option.ClientOption) (*secretmanager.Client, error) {
	return secretmanager.NewClient(ctx, append([]option.ClientOption{
		option.WithGRPCDialOption(grpc.WithChainUnaryInterceptor(recordLast)),
		option.WithGRPCDialOption(fastReconnect),
		option.WithGRPCDialOption(keepaliveAfter(30 * time.Second)),
	}, more...)...)
}

// dialEndpoint prepares a TLS connection to a custom endpoint.
func dialEndpoint(cfg Config) (*grpc.ClientConn, error) {
	if _, _, err := net.SplitHostPort(cfg.Endpoint); err != nil {
		return nil, fmt.Errorf("custody: endpoint %q is not host:port: %w", cfg.Endpoint, err)
	}
	if _, err := roots(cfg); err != nil {
		return nil, err
	}
	source, err := Tokens(context.Background(), cfg) // the context is used only without an endpoint
	if err != nil {
		return nil, err
	}
	address, options := cfg.Endpoint, []grpc.DialOption{
		grpc.WithTransportCredentials(endpointTLS{credentials.NewTLS(nil), cfg}),
		grpc.WithPerRPCCredentials(callCredentials{source: source, audience: cfg.Audience, now: time.Now}),
		grpc.WithChainUnaryInterceptor(recordLast),
		// A custom endpoint is local, so bypass any HTTP proxy.
		grpc.WithNoProxy(),
		fastReconnect, keepaliveAfter(20 * time.Second),
	}
	if cfg.Dial != nil {
		// gRPC would otherwise look up the name itself, or read a scheme such as unix: from the endpoint.
		address, options = "passthrough:///"+address, append(options, grpc.WithContextDialer(cfg.Dial))
	}
	conn, err := grpc.NewClient(address, options...)
	if err != nil {
		return nil, fmt.Errorf("custody: preparing the connection to %s: %w", cfg.Endpoint, err)
	}
	return conn, nil
}

// endpointTLS reads CAFile for each new connection, so that a rotated CA takes effect without a restart.
type endpointTLS struct {
	credentials.TransportCredentials
	cfg Config
}

func (e endpointTLS) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	roots, err := roots(e.cfg)
	if err != nil {
		return nil, nil, err
	}
	return credentials.NewTLS(&tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}).ClientHandshake(ctx, authority, raw)
}

func (e endpointTLS) Clone() credentials.TransportCredentials {
	return endpointTLS{e.TransportCredentials.Clone(), e.cfg}
}

// roots returns the trusted CAs, or nil for the system roots.
func roots(cfg Config) (*x509.CertPool, error) {
	pem, from := cfg.CAPEM, "the configured CA"
	if len(pem) == 0 && cfg.CAFile != "" {
		var err error
		if pem, err = os.ReadFile(cfg.CAFile); err != nil {
			return nil, fmt.Errorf("custody: reading the CA certificate for endpoint %s: %w", cfg.Endpoint, err)
		}
		from = cfg.CAFile
	} else if len(pem) == 0 {
		return nil, nil
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("custody: %s contains no PEM certificate to verify endpoint %s", from, cfg.Endpoint)
	}
	return pool, nil
}

// lastKey is the context key of the *error that recordLast fills.
type lastKey struct{}

// recordLast records the error of a call's last attempt. The client's retry loop returns only the context error if
// the deadline expires during a backoff, and an operator needs to see the cause of the retries. For the same
// reason, an attempt that the deadline interrupts does not replace an earlier error.
func recordLast(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoke(ctx, method, req, reply, cc, opts...)
	last, ok := ctx.Value(lastKey{}).(*error)
	if ok && (*last == nil || status.Code(err) != codes.DeadlineExceeded) {
		*last = err
	}
	return err
}

const cloudScope = "https://www.googleapis.com/auth/cloud-platform"

// Connection is a connection to a gRPC service. The caller must close it.
type Connection interface {
	grpc.ClientConnInterface
	Close() error
}

// DialService connects to another Google gRPC service, such as iam.googleapis.com, with the
// credentials in cfg. If cfg.Endpoint is set, that server must also provide the service.
func DialService(ctx context.Context, cfg Config, host string) (Connection, error) {
	if cfg.Endpoint != "" {
		return dialEndpoint(cfg)
	}
	conn, err := gtransport.DialPool(ctx, option.WithEndpoint(host+":443"), option.WithScopes(cloudScope),
		option.WithGRPCDialOption(fastReconnect), option.WithGRPCDialOption(keepaliveAfter(30*time.Second)))
	if err != nil {
		return nil, fmt.Errorf("custody: connecting to %s (set up Application Default Credentials or Workload Identity): %w", host, err)
	}
	return conn, nil
}

// Tokens returns the source of the access tokens that DialService sends.
func Tokens(ctx context.Context, cfg Config) (oauth2.TokenSource, error) {
	switch {
	case cfg.Endpoint == "":
		return google.DefaultTokenSource(ctx, cloudScope)
	case cfg.TokenSource != nil:
		return cfg.TokenSource, nil
	case cfg.TokenFile != "":
		return fileTokens{cfg.TokenFile}, nil
	}
	return nil, fmt.Errorf("custody: endpoint %s requires a token: set the token file or a token source", cfg.Endpoint)
}
