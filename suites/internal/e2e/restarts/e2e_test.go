//go:build e2e

package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/restarts/load"
)

var (
	older     = flag.String("from", images.PortableVault, "version of Vault on the older release line")
	restarts  = flag.Uint("restarts", 3, "restarts in each series")
	loading   = flag.Duration("loading", 0, "additional time that a request may wait for a new leader of a large Vault")
	namespace = flag.String("namespace", stack.DefaultNamespace, "namespace of the stack, with --kubeconfig")
)

// TestRestarts requires that planned restarts of the active pod fail no request. The order of the subtests lets them
// share one stack, and each deploys the version that it needs.
func TestRestarts(t *testing.T) {
	// Without this, an interrupt would leave the changed settings of kube-proxy and the kubelet in the cluster.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	if harness.Kubeconfig() != "" { // a cluster that already has a stack, instead of the kind cluster
		s := newScene(ctx, t, harness.Kubeconfig())
		s.find(t, *namespace)
		t.Run("deletions", func(t *testing.T) { s.restartActive(t, s.deletion) })
		return
	}
	k := newKindStack(ctx, t)
	k.useDefaultSyncPeriod(t)
	run := func(name, version string, test func(*testing.T)) {
		if ctx.Err() != nil {
			t.Fatal("the test was interrupted")
		}
		t.Run(name, func(t *testing.T) {
			k.use(t, version)
			test(t)
		})
	}
	run("older-release", *older, func(t *testing.T) { k.restartActive(t, k.deletion) })
	run("upgrade", *older, k.upgrade)
	run("deletions", k.defaultVersion, func(t *testing.T) { k.restartActive(t, k.deletion) })
	run("drains", k.defaultVersion, func(t *testing.T) { k.restartActive(t, k.drain) })
	run("rollout", k.defaultVersion, k.rollout)
	run("new-volume", k.defaultVersion, k.replaceVolume)
	run("sidecar", k.defaultVersion, k.crashSidecar)
}

func (s *scene) deletion(active corev1.Pod) fault.Fault {
	return &fault.PodDelete{Env: s.faults, Pod: active.Name}
}

func (s *scene) drain(active corev1.Pod) fault.Fault {
	return &fault.NodeDrain{Env: s.faults, Node: active.Spec.NodeName, Pods: s.vault.Selector}
}

// restartActive restarts the active pod repeatedly under load, each time as soon as Vault is healthy again.
func (s *scene) restartActive(t *testing.T, choose func(active corev1.Pod) fault.Fault) {
	count := *restarts
	active := s.waitHealthy(t)
	l := s.startLoad(t)
	for i := range count {
		f, start := choose(active.Pod), time.Now()
		if _, deletes := f.(*fault.PodDelete); deletes && i%2 == 1 {
			l.fetch(t, load.Command{Slow: 6 * time.Second})
		}
		logs := s.followLogs(t, active.Pod.Name, start)
		injected, undo := s.inject(t, f)
		_, err := fault.AwaitWitness(s.ctx, injected)
		harness.Must(t, err)
		harness.Must(t, undo(s.ctx))
		former := active.Pod.Name
		active = s.waitHealthy(t)
		step := fmt.Sprintf("%s %d of %d, %s to %s", f.Kind(), i+1, count, former, active.Pod.Name)
		if !s.verifyStep(t, l, step, start) {
			t.Log(logs())
			s.logPods(t, start)
		}
	}
	l.stop(t).requireNoFailure(t, fmt.Sprintf("%d restarts on Vault %s", count, active.Version))
}

// upgrade rolls out the default version as `vaultproof up --vault-version` does.
func (k *kindStack) upgrade(t *testing.T) {
	// Building the image under load would take CPU time from Vault.
	_, err := k.environment(t, "").Builder().Vault(k.ctx, k.mode, k.defaultVersion)
	harness.Must(t, err)
	k.waitHealthy(t)
	l := k.startLoad(t)
	start := time.Now()
	k.deploy(t, k.defaultVersion)
	if !k.verifyStep(t, l, "rolling upgrade", start) {
		k.logPods(t, start)
	}
	l.stop(t).requireNoFailure(t, fmt.Sprintf("upgrade from %s to %s", *older, k.defaultVersion))
}
