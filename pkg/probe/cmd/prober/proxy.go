package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/egress"
)

// proxyAttempts is how often the hosts are tried at startup. The network of a new pod may not be ready at once.
const proxyAttempts = 3

// proxy serves an HTTPS proxy until ctx is done. It listens only after it has connected to every host.
func proxy(ctx context.Context, log *slog.Logger, hosts []string) error {
	if len(hosts) == 0 {
		return fmt.Errorf("%w: proxy requires a host name", errUsage)
	}
	p := egress.Proxy{Hosts: hosts, Log: log, Metadata: &egress.Metadata{}}
	err := p.Check(ctx)
	for attempt := 1; err != nil && attempt < proxyAttempts && ctx.Err() == nil; attempt++ {
		time.Sleep(time.Second)
		err = p.Check(ctx)
	}
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", egress.ControlPort))
	if err != nil {
		return fmt.Errorf("listening for access tokens: %w", err)
	}
	control := &http.Server{Handler: http.HandlerFunc(p.Metadata.Receive), ReadHeaderTimeout: 5 * time.Second}
	defer control.Close()
	go func() { _ = control.Serve(listener) }() // the sender of a token reports a failure
	return listenAndServe(ctx, "the proxy", egress.Port, p)
}
