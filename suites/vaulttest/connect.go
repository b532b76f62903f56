package vaulttest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/portforward"
)

// Address returns a loopback URL of Vault for the test process, until t ends. Verify it with CA and ServerName.
//
// As with a Service, each new connection goes to the current endpoint, and an open one stays with its pod. But it is a
// port-forward, so it tests neither DNS, kube-proxy, NetworkPolicies nor the ingress, and no network fault drops its
// packets. To test those, run your application in a pod with ServiceAddress.
func (v *Vault) Address(t T) string {
	t.Helper()
	return v.Target.Scheme() + "://" + v.listen(t, v.dial)
}

// Forward returns a loopback HOST:PORT that is forwarded to a port of your pod, until t ends.
func (v *Vault) Forward(t T, namespace, pod string, port int) string {
	t.Helper()
	return v.listen(t, func(ctx context.Context) (net.Conn, error) {
		return portforward.Dial(ctx, v.Target.Config, v.Target.Client, namespace, pod, port)
	})
}

func (v *Vault) listen(t T, dial func(context.Context) (net.Conn, error)) string {
	t.Helper()
	relay, err := portforward.Listen(v.scope.ctx, dial)
	if err != nil {
		t.Fatalf("forwarding a port: %v", err)
	}
	t.Cleanup(relay.Stop)
	return relay.Address()
}

// dial connects to a ready endpoint of the Service for clients.
func (v *Vault) dial(ctx context.Context) (net.Conn, error) {
	endpoints, err := v.Target.ActiveEndpoints(ctx)
	if err != nil {
		return nil, err
	}
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("Service %s has no ready endpoint", v.Target.ActiveService)
	}
	return v.Target.DialPod(ctx, endpoints[rand.IntN(len(endpoints))].Pod.Name, v.Target.Port())
}

// Client returns a client that follows a failover, through a port-forward like that of [Vault.Address]. It has the admin
// token of the target file or of your manifests, or else the stack's provisioner token, which can only manage tenants.
func (v *Vault) Client(t T) (client *api.Client) {
	t.Helper()
	v.must(t, "creating a Vault client", func(ctx context.Context) error {
		secret, err := v.Target.ProvisionerToken(ctx)
		if err != nil {
			return err
		}
		if client, err = v.newClient(t); err == nil {
			client.SetToken(string(secret))
		}
		return err
	})
	return client
}

// newClient returns a client without a token, which ignores the environment's address and namespace.
func (v *Vault) newClient(t T) (*api.Client, error) {
	config, err := v.Target.TLS()
	if err != nil {
		return nil, err
	}
	pool := &http.Transport{
		TLSClientConfig: config,
		DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return v.dial(ctx) },
	}
	t.Cleanup(pool.CloseIdleConnections)
	client, err := api.NewClient(&api.Config{
		Address: v.Target.Address(), HttpClient: &http.Client{Transport: reconnecting{pool}}, Timeout: time.Minute,
	})
	if err != nil {
		return nil, err
	}
	client.ClearToken()
	client.ClearNamespace()
	return client, nil
}

// reconnecting discards its connections after an error, because a deposed leader keeps them open.
type reconnecting struct{ *http.Transport }

func (r reconnecting) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := r.Transport.RoundTrip(request)
	if err != nil || response.StatusCode >= http.StatusInternalServerError || response.StatusCode == http.StatusTemporaryRedirect {
		r.CloseIdleConnections() // including this one, once its response is read
	}
	return response, err
}
