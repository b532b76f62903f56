package target

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestStatusRequestsShareAConnection(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"sealed":true}`) }))
	defer server.Close()
	var dials atomic.Int32
	vault := &Target{Plaintext: true, ServerName: "vault", status: newStatusClients(), dial: func(ctx context.Context, _ string, _ int) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}}
	pod := corev1.Pod{Name: "vault-0", UID: "first"}
	for _, step := range []struct {
		name   string
		change func()
		dials  int32
	}{
		{"first request", func() {}, 1},
		{"same pod", func() {}, 0},
		{"broken connection", server.CloseClientConnections, 1},
		{"restarted container", func() { pod.Status.ContainerStatuses = []corev1.ContainerStatus{{RestartCount: 1}} }, 1},
		{"replaced pod", func() { pod.UID = "second" }, 1},
		{"terminating pod", func() { pod.DeletionTimestamp = new(metav1.Now()) }, 1},
	} {
		step.change()
		state := vault.podState(t.Context(), pod)
		if state.Err != nil || !state.Sealed {
			t.Errorf("%s: sealed=%t (%v), want sealed", step.name, state.Sealed, state.Err)
		}
		if got := dials.Swap(0); got != step.dials {
			t.Errorf("%s: %d new connections, want %d", step.name, got, step.dials)
		}
	}
}
