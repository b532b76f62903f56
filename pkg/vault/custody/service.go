package custody

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/google"
	"google.golang.org/api/option"
	gtransport "google.golang.org/api/transport/grpc"
	"google.golang.org/grpc"
)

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
