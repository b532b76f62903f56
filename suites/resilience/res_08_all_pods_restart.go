package resilience

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

var res08 = conformance.Check{
	ID: "RES-08", Area: area, Level: conformance.Must,
	Title:    "Vault recovers after all pods are killed",
	Profiles: conformance.ProfileFailover,
	Assertion: "after all Vault pods are killed, the same cluster recovers within the budget, " +
		"using only the key store and without manual intervention",
	Source: "hashicorp/vault#17470",
	Observe: "freezes Vault in all pods at once, deletes the pods, " +
		"sends SIGKILL and verifies that the processes have ended, or reports that it could only delete the pods; " +
		"load through the active Service; cluster_id and the secret versions in the key store before and after",
	Trials:   3,
	Timeout:  60 * time.Minute,
	Breaks:   "kills and deletes all Vault pods at once",
	Duration: 52 * time.Second,
	// All pods restart at once: startup, at most three elections, and one fetch of the unseal keys per pod.
	Budget: conformance.Budget{P95: 20 * time.Second, Election: 6 * time.Second, Unseal: true},
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "Vault does not recover automatically after all pods restart",
		Impact:  "After a power failure, Vault stays down until the key holders unseal it.",
		Fix:     "Use auto-unseal or an unsealer for restarted pods, with keys that are stored independently of this Vault.",
	},
}

var _ = conformance.Assert(res08, conformance.Chaos, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	r.By("killing all pods at once under load")
	var once sync.Once
	remark := func(fallback string) {
		once.Do(func() {
			r.PassesAs("Vault recovers after all pods are restarted")
			r.Remark("the restart of all pods was %s. To test a crash, install Chaos Mesh and allow exec in its daemons", fallback)
		})
	}
	var before cluster
	results, err := trial.Repeat(ctx, r, trial.Plan{
		Make: func(ctx context.Context, states []target.PodState, _ target.PodState) (fault.Fault, error) {
			var err error
			before, err = clusterOf(ctx, r, states)
			if err != nil {
				return nil, err
			}
			if slices.Contains(slices.Collect(maps.Values(before.ids)), "") {
				return nil, r.Inconclusive("cannot verify that the same cluster recovers: a pod reports no cluster_id: %v", before.ids)
			}
			return &fault.AllPodsDelete{Env: r.Faults, Pods: target.PodNames(states), OnFallback: remark}, nil
		},
		Outage: r.Budget,
	}, afterEachTrial(ctx, r, func(g Gomega, _ trial.Result) {
		states := conformance.Observe(r.Target.State(ctx))
		g.Expect(clusterOf(ctx, r, states)).To(beSameClusterAs(before))
	}))
	if err == nil {
		r.By("comparing the outages with the budget")
		err = r.Intercept(ctx, func(g Gomega) { g.Expect(results).To(stayWithin(r, r.Budget)) })
	}
	if !conformance.IsFailure(err) || r.Traits.Deployment {
		return err
	}
	set, readErr := r.Target.ReadStatefulSet(ctx)
	if readErr != nil {
		return err // the hint is optional
	}
	return fmt.Errorf("%w%s", err, startsInOrder(set))
})

// startsInOrder returns a message suffix that names the setting that starts pods one at a time, or "" if they start
// in parallel.
func startsInOrder(set *appsv1.StatefulSet) string {
	if set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement || set.Spec.Replicas != nil && *set.Spec.Replicas < 2 {
		return ""
	}
	return fmt.Sprintf("; StatefulSet %s starts each pod only after the previous one is unsealed and Ready "+
		"(podManagementPolicy OrderedReady): to restore quorum sooner, delete it with --cascade=orphan, which keeps the pods, "+
		"and create it again with podManagementPolicy Parallel", set.Name)
}

// cluster identifies a Vault cluster by the ID that each pod reports and the number of versions of each unseal key.
type cluster struct {
	ids      map[string]string // cluster_id by pod
	versions map[string]int    // by secret
}

func clusterOf(ctx context.Context, r *conformance.Case, states []target.PodState) (cluster, error) {
	c := cluster{ids: map[string]string{}}
	for i, s := range states {
		if s.Err != nil {
			return c, r.ObservationError(fmt.Errorf("pod %s: %w", s.Pod.Name, s.Err))
		}
		name := s.Pod.Name
		if r.Traits.Deployment { // a Deployment's pods get new names
			name = fmt.Sprintf("%d of %s", i+1, r.Target.Workload())
		}
		c.ids[name] = s.ClusterID
	}
	all, err := r.Target.CustodyVersions(ctx)
	if errors.Is(err, target.ErrNoCustody) {
		r.Note("not checking whether the unseal keys were regenerated: %v", err)
		return c, nil
	}
	if err != nil {
		return c, r.ObservationError(err)
	}
	// Compare only the unseal keys, because a token may be renewed during the trial.
	maps.DeleteFunc(all, func(name string, _ int) bool {
		return !strings.HasPrefix(name, r.Target.CustodyPrefix+"-"+target.ShareSecret)
	})
	c.versions = all
	return c, nil
}

// beSameClusterAs requires that no cluster ID and no unseal key changed.
func beSameClusterAs(before cluster) types.GomegaMatcher {
	return conformance.Matcher(func(after cluster) error {
		for _, pod := range slices.Sorted(maps.Keys(before.ids)) {
			if after.ids[pod] != before.ids[pod] {
				return fmt.Errorf("pod %s reports cluster_id %q after all pods were killed, previously %q: this is a different cluster",
					pod, after.ids[pod], before.ids[pod])
			}
		}
		names := maps.Clone(before.versions)
		maps.Copy(names, after.versions)
		for _, name := range slices.Sorted(maps.Keys(names)) {
			if before.versions[name] != after.versions[name] {
				return fmt.Errorf("%s went from %d to %d versions in the key store when all pods were killed; "+
					"the unseal keys must not be regenerated", name, before.versions[name], after.versions[name])
			}
		}
		return nil
	})
}
