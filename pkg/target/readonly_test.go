package target

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// countingServer responds to every request with an empty object.
func countingServer(t *testing.T) (*httptest.Server, *atomic.Int32) {
	received := new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		received.Add(1)
		_, _ = w.Write([]byte("{}"))
	}))
	t.Cleanup(server.Close)
	return server, received
}

// expectSent sends each request, given as "METHOD path", and verifies whether it reaches the server.
func expectSent(t *testing.T, client *http.Client, address string, received *atomic.Int32, requests map[string]bool) {
	t.Helper()
	for line, want := range requests {
		method, path, _ := strings.Cut(line, " ")
		request, err := http.NewRequestWithContext(t.Context(), method, address+path, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		response, err := client.Do(request)
		if err == nil {
			response.Body.Close()
		}
		if sent := received.Swap(0) > 0; sent != want || errors.Is(err, ErrReadOnly) == want {
			t.Errorf("%s: sent %t (%v), want %t", line, sent, err, want)
		}
	}
}

func TestReadOnlyKubernetesClients(t *testing.T) {
	server, received := countingServer(t)
	config := refusingWrites(&rest.Config{Host: server.URL})
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	const pods = "/api/v1/namespaces/vault/pods"
	expectSent(t, client, server.URL, received, map[string]bool{
		"GET " + pods:                                             true,
		"GET " + pods + "/exec":                                   true, // a pod with that name
		"GET " + pods + "/vault-0/log":                            true,
		"POST " + pods + "/vault-0/portforward":                   true,
		"POST " + pods + "?dryRun=All":                            true,
		"POST /apis/authorization.k8s.io/v1/subjectaccessreviews": true,
		"POST /k8s/clusters/c-1/apis/authorization.k8s.io/v1/selfsubjectaccessreviews": true,

		"POST " + pods:                                              false,
		"PATCH " + pods + "/vault-0":                                false,
		"PUT " + pods + "/portforward":                              false,
		"DELETE " + pods + "/vault-0":                               false,
		"GET " + pods + "/vault-0/exec":                             false,
		"POST " + pods + "/vault-0/eviction":                        false,
		"POST /api/v1/namespaces/vault/serviceaccounts/vault/token": false,
		"POST /apis/coordination.k8s.io/v1/namespaces/vault/leases": false,
		"POST /apis/example.com/v1/namespaces/vault/tokenreviews":   false,
	})

	// Exec builds its own transport.
	command := kube.Command{Namespace: "vault", Pod: "vault-0", Container: "vault", Args: []string{"true"}}
	if _, err := command.Output(t.Context(), config, kubernetes.NewForConfigOrDie(config)); !errors.Is(err, ErrReadOnly) || received.Load() > 0 {
		t.Errorf("exec: got %v after %d requests, want ErrReadOnly and none", err, received.Load())
	}
}

func TestReadOnlyVaultClients(t *testing.T) {
	server, received := countingServer(t)
	vault := &Target{Plaintext: true, ServerName: "vault", readsOnly: true, dial: func(ctx context.Context, _ string, _ int) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}}
	client, done, err := vault.Pod(t.Context(), "vault-0")
	if err != nil {
		t.Fatal(err)
	}
	defer done()
	expectSent(t, client.CloneConfig().HttpClient, server.URL, received, map[string]bool{
		"GET /v1/sys/auth":                                       true,
		"LIST /v1/auth/token/accessors":                          true,
		"POST /v1/auth/token/lookup-accessor":                    true,
		"PUT /v1/sys/leases/lookup":                              true,
		"PUT /v1/auth/approle/role/ci/secret-id-accessor/lookup": true,
		"PUT /v1/auth/approle/role/ci/secret-id":                 false,
		"POST /v1/auth/token/create":                             false,
		"POST /v1/auth/kubernetes/login":                         false,
		"PUT /v1/sys/generate-root/attempt":                      false,
		"DELETE /v1/sys/policies/acl/app":                        false,
	})
	if err := client.Sys().PutPolicyWithContext(t.Context(), "app", ""); !errors.Is(err, ErrReadOnly) {
		t.Errorf("writing a policy: got %v, want ErrReadOnly", err)
	}
}
