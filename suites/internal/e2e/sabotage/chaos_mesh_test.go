//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"

	"github.com/vaultproof/vaultproof/deploy/chaosmesh"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
)

// settled is how long a change to Chaos Mesh may take.
const settled = 2 * time.Minute

// TestWithoutChaosMesh stops a component of Chaos Mesh. No partition can take effect, so the run must not certify.
func TestWithoutChaosMesh(t *testing.T) {
	const nodeSelector = `{"spec":{"template":{"spec":{"nodeSelector":{"vaultproof.dev/nowhere":%s}}}}}`
	s := newScene(t)
	found, err := chaosmesh.Detect(t.Context(), s.config)
	if err != nil || found == nil {
		t.Fatalf("Chaos Mesh was not found (error: %v)", err)
	}
	for _, c := range []struct{ resource, component, stop, restore string }{
		{"daemonsets", "chaos-daemon", fmt.Sprintf(nodeSelector, `"true"`), fmt.Sprintf(nodeSelector, "null")},
		{"deployments", "chaos-controller-manager", `{"spec":{"replicas":0}}`, `{"spec":{"replicas":1}}`},
	} {
		t.Run(c.component, func(t *testing.T) {
			change := func(ctx context.Context, patch string, running bool) error {
				return s.patchWorkload(ctx, found.Namespace, c.resource, c.component, patch, running)
			}
			harness.Cleanup(t, func(ctx context.Context) error { return change(ctx, c.restore, true) })
			harness.Must(t, change(t.Context(), c.stop, false))
			g, r := NewWithT(t), s.runChecks(t, "RES-05")
			result := expect.Check(t, r, "RES-05")
			g.Expect(r.Verdict).To(Equal(report.VerdictInconclusive))
			g.Expect(result.Status).To(BeElementOf(report.Inconclusive, report.Skipped))
			g.Expect(result.Reason).NotTo(BeEmpty())
		})
	}
}

// patchWorkload patches a DaemonSet or a Deployment, and waits until all of its pods are Ready, or else none.
func (s *scene) patchWorkload(ctx context.Context, namespace, resource, name, patch string, running bool) error {
	return harness.Poll(ctx, time.Second, settled, func(ctx context.Context) error {
		raw, err := s.client.AppsV1().RESTClient().Patch(types.MergePatchType).
			Namespace(namespace).Resource(resource).Name(name).Body([]byte(patch)).
			SetHeader("Accept", "application/json").DoRaw(ctx)
		if err != nil {
			return err
		}
		var workload struct {
			Status struct{ NumberReady, DesiredNumberScheduled, ReadyReplicas, Replicas int } // two of each kind
		}
		if err := json.Unmarshal(raw, &workload); err != nil {
			return err
		}
		status := workload.Status
		ready, wanted := status.NumberReady+status.ReadyReplicas, status.DesiredNumberScheduled+status.Replicas
		if running && (ready == 0 || ready < wanted) || !running && ready > 0 {
			return fmt.Errorf("%d of %d pods of %s are Ready", ready, wanted, name)
		}
		return nil
	})
}

// wrongSelectorClient makes every partition select pods that do not exist.
type wrongSelectorClient struct{ ctrl.Client }

func (m wrongSelectorClient) Create(ctx context.Context, object ctrl.Object, opts ...ctrl.CreateOption) error {
	if chaos, ok := object.(*v1alpha1.NetworkChaos); ok {
		chaos.Spec.Selector.Pods = map[string][]string{chaos.Namespace: {"nobody"}}
	}
	return m.Client.Create(ctx, object, opts...)
}

// TestWrongSelector verifies that a partition that selects no pod has no witness.
func TestWrongSelector(t *testing.T) {
	s := newScene(t)
	env, err := fault.NewEnv(s.config, s.vault.Namespace, s.vault.Container, "sabotage", nil)
	harness.Must(t, err)
	env.Chaos = wrongSelectorClient{env.Chaos}
	states, err := s.vault.WaitHealthy(t.Context())
	harness.Must(t, err)
	active, err := target.OnlyActive(states)
	harness.Must(t, err)
	partition := fault.ZonePartition{Env: env, Zone: "nowhere", Inside: []string{active.Pod.Name}, Duration: time.Minute}
	for _, state := range states {
		if state.Pod.Name != active.Pod.Name {
			partition.Outside = append(partition.Outside, state.Pod.Name)
		}
	}
	hit, err := partition.Inject(t.Context())
	harness.Must(t, err)
	harness.Cleanup(t, hit.Recover)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	witness, err := hit.Witness(ctx)
	if !errors.Is(err, fault.ErrNoWitness) {
		t.Fatalf("a partition that selects no pod has the witness %q (%v), want %v", witness.Evidence, err, fault.ErrNoWitness)
	}
	t.Log(err)
}
