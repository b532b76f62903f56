package target

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes/fake"
)

// sealedPod is a fake Vault that unseals after two keys with the prefix "good".
type sealedPod struct {
	mu             sync.Mutex
	progress, keys int
	// joining keeps it sealed, like a pod that waits for the data of its Raft cluster.
	joining bool
}

func (s *sealedPod) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.URL.Path == "/v1/sys/unseal" {
		var body struct{ Key string }
		if s.keys++; json.NewDecoder(r.Body).Decode(&body) != nil || !strings.HasPrefix(body.Key, "good") {
			http.Error(w, `{"errors":["invalid key"]}`, http.StatusBadRequest)
			return
		}
		s.progress++
	}
	fmt.Fprintf(w, `{"initialized":true,"sealed":%t,"t":2,"progress":%d}`, s.progress < 2 || s.joining, s.progress%2)
}

func (s *sealedPod) state() (unsealed bool, keys int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.progress >= 2, s.keys
}

func holderOf(t *testing.T, owner string, keys ...string) (*KeyHolder, *sealedPod, *corev1.Pod) {
	t.Helper()
	vault, yes := &sealedPod{}, true
	server := httptest.NewServer(vault)
	t.Cleanup(server.Close)
	pod := &corev1.Pod{
		Namespace: "ns", Name: "vault-0", OwnerReferences: []metav1.OwnerReference{{Kind: "StatefulSet", Name: owner, Controller: &yes}},
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			{Name: "vault", ContainerID: "first", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}},
		}},
	}
	target := &Target{
		Client: fake.NewClientset(pod), Namespace: "ns", StatefulSet: "vault", Container: "vault", Replicas: 1, Selector: labels.Everything(), Plaintext: true, ServerName: "vault",
		dial: func(ctx context.Context, _ string, _ int) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", server.Listener.Addr().String())
		},
	}
	for _, key := range keys {
		target.fileKeys = append(target.fileKeys, []byte(key))
	}
	holder, err := target.KeyHolder()
	if err != nil {
		t.Fatal(err)
	}
	return holder, vault, pod
}

func TestKeyHolderUnsealsOnlyRestartedPods(t *testing.T) {
	holder, vault, pod := holderOf(t, "vault", "good1", "good2", "good3")
	if err := errors.Join(holder.Prepare(t.Context()), holder.Finish(t.Context())); err != nil {
		t.Fatal(err)
	}
	if _, keys := vault.state(); keys != 0 {
		t.Fatalf("a pod that was sealed before the run got %d keys", keys)
	}
	pod.Status.ContainerStatuses[0].ContainerID = "second"
	if _, err := holder.target.Client.CoreV1().Pods("ns").Update(t.Context(), pod, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	err := holder.Finish(t.Context())
	if unsealed, keys := vault.state(); err != nil || !unsealed || keys != 2 {
		t.Errorf("after a restart: unsealed %t with %d keys (%v), want 2", unsealed, keys, err)
	}
}

func TestKeyHolderGivesAJoiningPodTheKeysOnce(t *testing.T) {
	for _, given := range [][]string{{"good1", "good2"}, {"good1", "good2", "good3"}} {
		holder, vault, _ := holderOf(t, "vault", given...)
		vault.joining = true
		err := errors.Join(holder.round(t.Context()), holder.round(t.Context()))
		if err != nil {
			t.Errorf("with %d keys: %v", len(given), err)
		}
		_, keys := vault.state()
		if keys != 2 {
			t.Errorf("with %d keys, the pod got %d, want 2", len(given), keys)
		}
	}
}

func TestKeyHolderWithWrongKeys(t *testing.T) {
	holder, _, _ := holderOf(t, "vault", "good1")
	if err := holder.Prepare(t.Context()); err == nil || !strings.Contains(err.Error(), "has 1 unseal keys, and Vault requires 2") {
		t.Errorf("too few keys: %v", err)
	}
	holder, _, _ = holderOf(t, "vault", "secret1", "secret2")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := holder.Finish(ctx); !errors.Is(err, ErrKeysRejected) || strings.Contains(err.Error(), "secret1") || ctx.Err() != nil {
		t.Errorf("wrong keys: %v, want ErrKeysRejected at once and without a key", err)
	}
}

func TestKeyHolderGivesNoKeyToAPodWithVaultsLabels(t *testing.T) {
	holder, vault, _ := holderOf(t, "impostor", "good1", "good2")
	err := holder.round(t.Context())
	if _, keys := vault.state(); keys != 0 {
		t.Errorf("it got %d keys (%v)", keys, err)
	}
}
