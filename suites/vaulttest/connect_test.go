package vaulttest

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	. "github.com/onsi/gomega"
)

func TestClientLeavesAPodThatReturnsErrors(t *testing.T) {
	var peers []string
	var mu sync.Mutex
	deposed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		peers = append(peers, r.RemoteAddr)
		http.Error(w, "local node not active", http.StatusInternalServerError)
	}))
	g, client := NewWithT(t), &http.Client{Transport: reconnecting{&http.Transport{}}}
	for range 2 {
		g.Expect(client.Get(deposed.URL)).To(HaveHTTPBody(ContainSubstring("not active")))
	}
	deposed.Close()
	g.Expect(peers[0]).NotTo(Equal(peers[1]))
}
