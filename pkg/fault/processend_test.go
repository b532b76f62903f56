package fault

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestProcessEnd(t *testing.T) {
	var signals []string
	pod := &corev1.Pod{ObjectMeta: labelled("vault-1", nil), Spec: corev1.PodSpec{NodeName: "n"}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{runningSince("vault", "containerd://old", time.Now().Add(-time.Hour))}
	client := fake.NewClientset(pod)
	processes := "1\n"
	env := &Env{Client: client, Namespace: "vault", Container: "vault", commands: func(ctx context.Context, c kube.Command) (string, error) {
		if len(c.Args) == 3 {
			return processes, nil
		}
		signals = append(signals, strings.Join(c.Args[2:], " "))
		ended := pod.DeepCopy()
		ended.Status.ContainerStatuses[0] = runningSince("vault", "containerd://new", time.Now().Add(time.Second))
		_, err := client.CoreV1().Pods("vault").UpdateStatus(ctx, ended, metav1.UpdateOptions{})
		return "", errors.Join(err, errors.New("command terminated with exit code 143"))
	}}
	// PID 1 cannot be killed from inside its container, but it can receive SIGTERM.
	ended, err := (&ProcessEnd{Env: env, Pod: "vault-1"}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if w, err := ended.Witness(t.Context()); err != nil || !strings.Contains(w.Evidence, "running container vault as new") {
		t.Errorf("witness %q (%v)", w.Evidence, err)
	}
	if want := `kill -TERM "$@" sh 1`; len(signals) != 1 || signals[0] != want {
		t.Errorf("signals %q, want %q", signals, want)
	}
	processes = ""
	if _, err := (&ProcessEnd{Env: env, Pod: "vault-1"}).Inject(t.Context()); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), "no process named vault") {
		t.Errorf("neither from within nor by Chaos Mesh: %v, want ErrUnavailable with both reasons", err)
	}
}
