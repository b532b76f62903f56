package fault

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// runningVault returns a pod on node n with a running Vault container.
func runningVault(name string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "vault", Name: name, UID: "12-34",
		Spec: corev1.PodSpec{NodeName: "n"},
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
			Name: "vault", ContainerID: "containerd://abc", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
		}}},
	}
}

// aCluster fakes a node n with a running vault-0, a daemon with hostPID, and a Chaos Mesh that applies every fault
// immediately. commands handles each exec. It receives the script without the common prefix, or the program name.
func aCluster(t *testing.T, commands func(output string, c kube.Command) (string, error), more ...runtime.Object) *Env {
	t.Helper()
	daemon := daemonAt("n")
	daemon.Spec.HostPID = true
	daemon.Spec.Containers = []corev1.Container{{Name: "daemon"}}
	journal, err := OpenJournal(filepath.Join(t.TempDir(), JournalFile), "r")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { journal.Close() })
	return &Env{
		Client:    fake.NewClientset(append(more, runningVault("vault-0"), daemon)...),
		Chaos:     ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build(),
		Namespace: "vault", Container: "vault", RunID: "r", Journal: journal,
		commands: func(_ context.Context, c kube.Command) (string, error) {
			if c.Args[0] != "sh" {
				return commands(c.Args[0], c)
			}
			return commands(strings.TrimPrefix(c.Args[2], processesOf), c)
		},
	}
}

// mustHit injects a fault, expects a witness that contains words, undoes the fault and expects no open journal entries.
func mustHit(t *testing.T, f Fault, env *Env, words string) {
	t.Helper()
	injected, err := f.Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if w, err := injected.Witness(ctx); err != nil || !strings.Contains(w.Evidence, words) || w.At.IsZero() {
		t.Errorf("the witness of %s is %q (%v), want it to contain %q", f.Kind(), w.Evidence, err, words)
	}
	if err := injected.Recover(t.Context()); err != nil {
		t.Errorf("undoing %s: %v", f.Kind(), err)
	}
	if open := openEntries(t, env.Journal.file.Name()); len(open) > 0 {
		t.Errorf("after %s the journal still has %v to undo", f.Kind(), open)
	}
}

// mustMiss injects a fault that has no effect, and expects no witness.
func mustMiss(t *testing.T, f Fault, timeout time.Duration) {
	t.Helper()
	injected, err := f.Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if w, err := injected.Witness(ctx); !errors.Is(err, ErrNoWitness) {
		t.Errorf("a %s without any effect has the witness %q (%v)", f.Kind(), w.Evidence, err)
	}
	if err := injected.Recover(t.Context()); err != nil {
		t.Error(err)
	}
}
