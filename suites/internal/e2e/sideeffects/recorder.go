// Package sideeffects records the state of a Vault and its cluster, and fails a test if that state changes in a way
// that suites/docs/side-effects.md does not permit.
package sideeffects

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/e2e/sabotage"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// settleTimeout is how long a difference may remain after a scenario. Kubernetes deletes pods and namespaces
// asynchronously, and Vault revokes leases in the background.
const settleTimeout = time.Minute

// State has the fields of each object. It omits what every run may change: the active pod and the audit log.
type State = sabotage.Inventory

// recordTimeout allows for an election.
const recordTimeout = 3 * time.Minute

// Recorder reads the state of one Vault and of the entire cluster.
type Recorder struct {
	Target *target.Target
	// AsAdmin calls a function with a client that may read everything in Vault.
	AsAdmin func(context.Context, func(*api.Client) error) error
	// Adjust are called in order with each state. They add other systems, or remove what changes without vaultproof.
	Adjust []func(context.Context, State) error
}

func (r Recorder) record(ctx context.Context) (State, error) {
	all, err := sabotage.Take(ctx, r.Target.Client)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(all, func(object string, _ map[string]string) bool { return changesByItself(object) })
	err = errors.Join(r.recordPods(ctx, all),
		r.AsAdmin(ctx, func(c *api.Client) error { return vaultRecorder{c.Logical(), all}.record(ctx) }))
	for _, adjust := range r.Adjust {
		err = errors.Join(err, adjust(ctx, all))
	}
	return all, err
}

// Record returns the current state. It also works in a cleanup.
func (r Recorder) Record(t testing.TB) (recorded State) {
	t.Helper()
	err := harness.Poll(context.Background(), time.Second, recordTimeout, func(ctx context.Context) (err error) {
		recorded, err = r.record(ctx)
		return err
	})
	if err != nil {
		t.Fatalf("recording the state: %v", err)
	}
	return recorded
}

// RequireUnchanged fails the test with each difference that remains.
func (r Recorder) RequireUnchanged(t testing.TB, before State, p Permitted) {
	t.Helper()
	timeout := settleTimeout
	if t.Failed() {
		timeout /= 4 // the result no longer depends on it
	}
	err := harness.Poll(context.Background(), time.Second, timeout, func(ctx context.Context) error {
		after, err := r.record(ctx)
		if err != nil {
			return fmt.Errorf("recording the state: %w", err)
		}
		if differences := p.differences(r.Target.Namespace, before, after); len(differences) > 0 {
			return fmt.Errorf("side-effects.md does not permit these changes:\n%s", strings.Join(differences, "\n"))
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// changesByItself reports whether an object may belong to a CronJob of the hardened stack or to the volume provisioner.
// A replaced volume still shows in its PVC.
func changesByItself(object string) bool {
	resource, name, _ := strings.Cut(object, " ")
	namespace, _, _ := strings.Cut(name, "/")
	switch resource {
	case "persistentvolumes":
		return true
	case "pods", "jobs.batch", "persistentvolumeclaims":
		return namespace == stack.DefaultNamespace || namespace == "local-path-storage"
	}
	return false
}

// recordPods adds what package sabotage omits from pods.
func (r Recorder) recordPods(ctx context.Context, all State) error {
	pods, err := r.Target.State(ctx)
	if err != nil {
		return err
	}
	for _, p := range pods {
		if p.Err != nil {
			return fmt.Errorf("reading the state of pod %s: %w", p.Pod.Name, p.Err)
		}
		all["Vault in pod "+p.Pod.Name] = map[string]string{
			"image": r.Target.ImageIn(p.Pod.Spec), "version": p.Version, "sealed": strconv.FormatBool(p.Sealed),
		}
		for _, container := range p.Pod.Status.ContainerStatuses {
			all[containerPrefix+p.Pod.Name] = map[string]string{"ID": container.ContainerID}
		}
	}
	return nil
}
