package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os/exec"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/egress"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestTheProxyAcceptsTokensOnlyOnLoopback(t *testing.T) {
	testnet.Isolated(t, proxyAcceptsTokensOnlyOnLoopback)
}

func proxyAcceptsTokensOnlyOnLoopback(t *testing.T) {
	const podIP = "192.0.2.1" // also the key service, because the proxy refuses a loopback address
	testutil.Must(t, exec.CommandContext(t.Context(), "ip", "address", "add", podIP+"/32", "dev", "lo").Run())
	keyService, err := net.Listen("tcp", podIP+":443")
	testutil.Must(t, err)
	defer keyService.Close()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- proxy(ctx, slog.New(slog.DiscardHandler), []string{podIP}) }()

	token := egress.Token{Value: "token", TTL: time.Hour, Password: "password"}
	publishAt := func(host string) error {
		return token.Publish(ctx, func(context.Context) (net.Conn, error) {
			return net.Dial("tcp", net.JoinHostPort(host, fmt.Sprint(egress.ControlPort)))
		})
	}
	testutil.Retry(t, "the proxy accepts the token", func() error { return publishAt("127.0.0.1") })
	testutil.WantError(t, "publishing at the pod's address", publishAt(podIP), "connection refused")

	client := &http.Client{Transport: &http.Transport{}}
	host := egress.MetadataHost(net.JoinHostPort(podIP, fmt.Sprint(egress.Port)), token.Password)
	testutil.Retry(t, "the proxy responds", func() error {
		response, err := client.Get("http://" + host + egress.TokenPath)
		if err != nil {
			return err
		}
		if response.StatusCode != http.StatusOK {
			t.Errorf("got %s, want the token", response.Status)
		}
		return response.Body.Close()
	})
	stop()
	testutil.Must(t, <-ended)
}
