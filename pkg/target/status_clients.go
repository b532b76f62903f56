package target

import (
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
)

// statusIdleTimeout closes a status connection soon after polling ends, so that a Target needs no Close method.
const statusIdleTimeout = 5 * time.Second

// statusClients lets consecutive calls of State share connections. Each new one costs a port-forward and three TLS
// handshakes, which takes CPU time from the failover that is being observed.
type statusClients struct {
	mu    sync.Mutex
	byPod map[string]statusClient
}

type statusClient struct {
	*api.Client
	// instance changes when the pod is replaced, one of its containers restarts, or the TLS settings change.
	instance string
}

// statusClient returns a client without a token, and a function to call when the requests are done.
func (t *Target) statusClient(pod *corev1.Pod) (*api.Client, func(), error) {
	// A Vault that is shutting down refuses new connections, but still responds on open ones.
	if t.status == nil || pod.DeletionTimestamp != nil {
		return t.podClient(pod.Name, statusIdleTimeout, t.readsOnly)
	}
	instance := string(pod.UID) + t.ServerName + string(t.CA)
	for _, c := range pod.Status.ContainerStatuses {
		instance += fmt.Sprint("/", c.RestartCount)
	}
	t.status.mu.Lock()
	defer t.status.mu.Unlock()
	shared, found := t.status.byPod[pod.Name]
	if !found || shared.instance != instance {
		client, _, err := t.podClient(pod.Name, statusIdleTimeout, t.readsOnly)
		if err != nil {
			return nil, nil, err
		}
		shared = statusClient{client, instance}
		t.status.byPod[pod.Name] = shared
	}
	return shared.Client, func() {}, nil
}

func newStatusClients() *statusClients { return &statusClients{byPod: map[string]statusClient{}} }
