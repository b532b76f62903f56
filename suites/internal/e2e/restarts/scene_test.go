//go:build e2e

package e2e

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

const (
	// runID marks the faults, so that `vaultproof recover` undoes those of a killed test.
	runID = "e2e-restarts"
	// stepTimeout limits each wait for the cluster.
	stepTimeout  = 3 * time.Minute
	pollInterval = 250 * time.Millisecond
)

// scene is a cluster with the hardened stack.
type scene struct {
	ctx     context.Context // ends with an interrupt
	config  *rest.Config
	client  kubernetes.Interface
	journal *fault.Journal
	// program is the path of the load's program on this machine.
	program string

	// find sets these.
	vault  *target.Target
	faults *fault.Env
}

func newScene(ctx context.Context, t *testing.T, kubeconfig string) *scene {
	t.Helper()
	config, err := cluster.ReadConfig(kubeconfig)
	harness.Must(t, err)
	s := &scene{ctx: ctx, config: kube.Fast(config), program: testprogram.Build(t, "load/cmd/load")}
	s.client, err = kubernetes.NewForConfig(s.config)
	harness.Must(t, err)
	s.journal, err = fault.OpenJournal(filepath.Join(t.TempDir(), fault.JournalFile), runID)
	harness.Must(t, err)
	harness.Cleanup(t, func(context.Context) error { return s.journal.Close() })
	return s
}

// find discovers the stack. A recreated stack has another CA, so it must be discovered again.
func (s *scene) find(t *testing.T, namespace string) {
	t.Helper()
	var err error
	s.vault, err = target.Find(s.ctx, s.config, target.Options{Namespace: namespace})
	harness.Must(t, err)
	s.faults, err = fault.NewEnv(s.config, namespace, s.vault.Container, runID, s.journal)
	harness.Must(t, err)
}

// inject injects a fault. The end of the test undoes it, unless the caller has.
func (s *scene) inject(t *testing.T, f fault.Fault) (injected fault.Injected, undo func(context.Context) error) {
	t.Helper()
	injected, err := f.Inject(s.ctx)
	harness.Must(t, err)
	undo = fault.Undo(injected)
	harness.Cleanup(t, undo)
	return injected, undo
}

// waitHealthy waits until all pods are ready, unsealed and Raft voters, and returns the active one.
func (s *scene) waitHealthy(t *testing.T) target.PodState {
	t.Helper()
	start := time.Now()
	var states []target.PodState
	err := harness.Poll(s.ctx, pollInterval, stepTimeout, func(ctx context.Context) (err error) {
		if states, err = s.vault.WaitHealthy(ctx); err != nil {
			return err
		}
		servers, err := s.vault.RaftServers(ctx)
		if err != nil {
			return err
		}
		return target.AllVote(servers, s.vault.Replicas)
	})
	if err != nil {
		s.logPods(t, start)
		t.Fatalf("Vault is not healthy: %v", err)
	}
	active, err := target.OnlyActive(states)
	harness.Must(t, err)
	return active
}
