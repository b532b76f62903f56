package ops

import (
	"fmt"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var ops09 = conformance.Check{
	ID: "OPS-09", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "all pods run the latest revision",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "no rollout is incomplete: all Vault pods are at the StatefulSet's latest revision and run the same Vault version",
	Source:    "bank-vaults#287; devantler-tech/platform#3286: with updateStrategy OnDelete, the default in HashiCorp's chart, outdated pods go unnoticed",
	Observe:   "compares each pod's controller-revision-hash label with the StatefulSet's updateRevision; reads the version from sys/health on each pod",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "A rollout is incomplete",
		Impact:  "The next pod that restarts changes version unexpectedly.",
		Fix: "A deleted pod returns sealed, and only a snapshot undoes an upgrade. Take a snapshot, and finish the " +
			"rollout. With the OnDelete update strategy, delete one pod at a time, the active pod last, and wait " +
			"until each is unsealed.",
		Example: "kubectl --context CONTEXT delete pod -n NAMESPACE POD\n",
	},
}

var _ = conformance.Assert(ops09, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if r.Traits.Deployment {
		return r.NotApplicable("%s replaces its pods automatically, so an incomplete rollout does not go unnoticed", r.Target.Workload())
	}

	r.By("reading the StatefulSet and the state of its pods")
	set, err := r.Target.ReadStatefulSet(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	states, err := r.State(ctx)
	g.Expect(states).NotTo(BeEmpty(), err)

	r.By("comparing their revisions and versions")
	g.Expect(states).To(beAtLatestRevision(set))
	g.Expect(states).To(runOneVersion())
	for _, s := range states {
		conformance.Prepare(s.Err)
		if set.Status.UpdateRevision == "" || s.Pod.Labels[appsv1.ControllerRevisionHashLabelKey] == "" {
			r.PassesAs("all pods run the same version of Vault")
		}
	}
	return nil
})

// beAtLatestRevision verifies that every pod is at the StatefulSet's latest revision.
func beAtLatestRevision(set *appsv1.StatefulSet) OmegaMatcher {
	return conformance.Matcher(func(states []target.PodState) error {
		latest := set.Status.UpdateRevision
		var old []string
		for _, s := range states {
			if got := s.Pod.Labels[appsv1.ControllerRevisionHashLabelKey]; latest != "" && got != "" && got != latest {
				old = append(old, fmt.Sprintf("%s (%s)", s.Pod.Name, got))
			}
		}
		if len(old) == 0 {
			return nil
		}
		how := "find out why the rollout is stuck"
		switch update := set.Spec.UpdateStrategy; {
		case update.Type == appsv1.OnDeleteStatefulSetStrategyType:
			how = "updateStrategy is OnDelete, so delete the outdated pods one at a time, the active pod last"
		case update.RollingUpdate != nil && update.RollingUpdate.Partition != nil && *update.RollingUpdate.Partition > 0:
			how = fmt.Sprintf("the rolling update's partition is %d, so set it to 0 to continue", *update.RollingUpdate.Partition)
		case states[0].OnlyActiveReady:
			how = "the rolling update waits for a standby, which is never Ready, so set updateStrategy to OnDelete and delete the outdated pods one at a time, the active pod last"
		}
		return fmt.Errorf("the rollout is incomplete: StatefulSet %s is at revision %s, but %s %s not; %s; otherwise the pods change unexpectedly at their next restart",
			set.Name, latest, strings.Join(old, ", "), english.Plural(len(old), "is", "are"), how)
	})
}

// runOneVersion verifies that all responding pods report the same version.
func runOneVersion() OmegaMatcher {
	return conformance.Matcher(func(states []target.PodState) error {
		pods := map[string][]string{}
		var versions []string
		for _, s := range states {
			if s.Err != nil || s.Version == "" {
				continue
			}
			if len(pods[s.Version]) == 0 {
				versions = append(versions, s.Version)
			}
			pods[s.Version] = append(pods[s.Version], s.Pod.Name)
		}
		if len(versions) < 2 {
			return nil
		}
		var words []string
		for _, v := range versions {
			words = append(words, fmt.Sprintf("%s on %s", v, strings.Join(pods[v], ", ")))
		}
		return fmt.Errorf("the pods run %d versions of Vault (%s): finish the upgrade, because an older Vault must not take over from a newer one", len(versions), strings.Join(words, "; "))
	})
}
