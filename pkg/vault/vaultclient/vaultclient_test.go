package vaultclient

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
)

func clientOf(t *testing.T, handler http.HandlerFunc) *api.Client {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	client, err := New(&api.Config{Address: server.URL, HttpClient: server.Client()}, "")
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return client
}

func TestNewIgnoresTheTokenAndNamespaceOfTheEnvironment(t *testing.T) {
	g := NewWithT(t)
	t.Setenv(api.EnvVaultToken, "other")
	t.Setenv(api.EnvVaultNamespace, "other")
	client := clientOf(t, http.NotFound)
	g.Expect(client.Token()).To(BeEmpty())
	g.Expect(client.Namespace()).To(BeEmpty())
}

func TestUnsealStopsAtTheThreshold(t *testing.T) {
	g := NewWithT(t)
	const threshold = 2
	for _, joining := range []bool{false, true} {
		var submitted atomic.Int32
		client := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
			n := submitted.Add(1)
			fmt.Fprintf(w, `{"sealed":%t,"progress":%d}`, joining || n < threshold, n%threshold)
		})
		status, err := Unseal(t.Context(), client.Sys(), []string{"a", "b", "c"})
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(status.Sealed).To(Equal(joining))
		g.Expect(submitted.Load()).To(BeEquivalentTo(threshold))
	}
}
