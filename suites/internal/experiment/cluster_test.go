package experiment

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// cluster is an API server without pods, which stores one Lease. It is also the key store,
// and records every change.
type cluster struct {
	fault.CustodySwitch

	mu       sync.Mutex
	lease    []byte
	forbids  bool // creating a Lease
	steps    []string
	failures []error
}

func newCluster(t *testing.T) (*cluster, *target.Target) {
	c := &cluster{}
	server := httptest.NewServer(c)
	t.Cleanup(server.Close)
	config := &rest.Config{Host: server.URL, ContentType: "application/json", QPS: 1000, Burst: 1000}
	return c, &target.Target{
		Config: config, Client: kubernetes.NewForConfigOrDie(config), Namespace: "vault", Selector: labels.Everything(), Replicas: 3,
	}
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	path := r.URL.Path
	switch {
	case path == "/api/v1/namespaces" && r.URL.Query().Has("fieldSelector"):
		fmt.Fprint(w, `{"items": [{"metadata": {"name": "kube-system", "uid": "cluster"}}]}`)
	case strings.Contains(path, "/vault/leases"):
		c.serveLease(w, r)
	case strings.HasPrefix(path, "/api/v1/nodes/"), strings.Contains(path, "chaos-mesh.org"):
		w.WriteHeader(http.StatusNotFound)
	default:
		fmt.Fprint(w, "{}")
	}
}

func (c *cluster) serveLease(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method == http.MethodPost && c.forbids:
		w.WriteHeader(http.StatusForbidden)
	case r.Method == http.MethodPost:
		c.lease, _ = io.ReadAll(r.Body)
		c.steps = append(c.steps, "lock")
		_, _ = w.Write(c.lease)
	case c.lease == nil:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodDelete:
		c.lease, c.steps = nil, append(c.steps, "unlock")
		fmt.Fprint(w, `{"kind": "Status", "apiVersion": "v1", "status": "Success"}`)
	default:
		_, _ = w.Write(c.lease)
	}
}

func (c *cluster) change(edit func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	edit()
}

func (c *cluster) step(what string) { c.change(func() { c.steps = append(c.steps, what) }) }

func (c *cluster) done() (steps []string) {
	c.change(func() { steps = slices.Clone(c.steps) })
	return steps
}

func (c *cluster) Heal(context.Context) error {
	c.step("heal the key store")
	return nil
}

func (c *cluster) fail(err error) {
	c.failures = append(c.failures, err)
	c.step("report an error")
}

func (c *cluster) cleanUp() { c.step("clean up") }
