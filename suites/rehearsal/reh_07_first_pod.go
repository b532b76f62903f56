package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

// unsealedWithin is how long a second Vault has to show its cluster ID, which explains the loss of the keys.
const unsealedWithin = 15 * time.Second

var (
	applyReplacesKeys = conformance.Cause{
		ID: "apply-replaces-keys", Problem: "Applying the manifests deletes the stored keys",
		Fix: "A deployment tool may delete the keys together with the placeholder, so first copy them out of the " +
			"cluster. Then remove the placeholder values from the manifests, or the entire Secret.",
	}
	initializedAgain = conformance.Cause{
		ID: "initialized-again", Problem: "A pod with an empty volume starts a second Vault",
		Fix: "Initialize only if no keys are stored yet, never overwrite them, and give each pod a retry_join block for every other.",
	}
	keysLostWithPod = conformance.Cause{
		ID: "keys-lost-with-first-pod", Problem: "The stored keys are lost with the first pod's volume",
		Fix: "Store the keys outside the pods, initialize only if none are stored yet, and never overwrite them.",
	}
)

var reh07 = conformance.Check{
	ID: "REH-07", Area: area, Level: conformance.Must, Rehearsal: true, Needs: conformance.NeedRaft | conformance.NeedStandby,
	Title:       "cluster and keys survive a reapply and an empty pod 0",
	Profiles:    conformance.ProfileFailover,
	SandboxOnly: true,
	Lasting:     conformance.ReplacedVolume,
	Assertion: "after the manifests are applied again and the first pod gets an empty volume, the cluster is the same one, " +
		"and the stored keys still unseal it",
	Source: "outage reports: a placeholder Secret emptied the unseal keys, and a sidecar initialized an empty first pod and replaced them",
	Observe: "applies the manifests again, then deletes the first pod with its data PVC; waits until it votes again, and compares the " +
		"cluster ID and the keys in the manifests' Secrets or files with the earlier ones. Runs only with --manifests, " +
		"and keeps the volume if only an operator could join the pod",
	Timeout:  standby.BackWithin + 5*time.Minute,
	Breaks:   "applies the manifests again, and deletes the first pod and its data volume",
	Duration: 30 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Vault does not recover from the loss of its first pod's volume",
		Impact:  "A routine deployment or one lost disk can leave you without the keys to Vault's data.",
		Fix:     "Give each pod a retry_join block for every other, and let the unsealer unseal a pod that is joining.",
	},
}

var _ = conformance.Explain(reh07, applyReplacesKeys, initializedAgain, keysLostWithPod)

var _ = conformance.Assert(reh07, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if r.Traits.Replicas < 3 {
		return r.NotApplicable("Raft has no quorum without the first pod")
	}
	r.By("verifying that Vault can lose a pod")
	states, err := checkPreconditions(ctx, r)
	if err != nil {
		return err
	}
	first := slices.MinFunc(states, func(a, b target.PodState) int { return strings.Compare(a.Pod.Name, b.Pod.Name) })
	stored := conformance.Observe(r.Sandbox.StoredKeys(ctx))
	claim, why, err := replaceable(ctx, r, first.Pod)
	switch {
	case errors.Is(err, errNotOnClaim):
		why = "Vault's data is not on a PVC"
	case err != nil:
		return r.ObservationError(err)
	case !r.Sandbox.FirstPodRejoins():
		why = "only an operator could join that pod"
	}
	if why != "" && len(stored) == 0 {
		return r.NotApplicable("the manifests store no keys, and the volume of %s is not replaced because %s", first.Pod.Name, why)
	}

	r.By("applying the manifests again")
	conformance.Prepare(r.Sandbox.Reapply(ctx))
	g.Expect(r.Sandbox.StoredKeys(ctx)).To(stillHoldKeys(stored, applyReplacesKeys, "the manifests were applied again"))
	if why != "" {
		r.PassesAs("the stored keys survive a reapply")
		r.Omit("an empty volume in pod %s, because %s", first.Pod.Name, why)
		return nil
	}

	r.By("restarting the first pod with an empty volume")
	emptied := "pod " + first.Pod.Name + " got an empty volume"
	var lostSince time.Time
	damage := func(ctx context.Context, states []target.PodState) error {
		if err := secondCluster(first.ClusterID, states); err != nil {
			return err
		}
		// An initializer that replaces the keys may leave its new Vault sealed, and thereby without a cluster ID.
		now, err := r.Sandbox.StoredKeys(ctx)
		if err != nil || lostKeys(stored, now, keysLostWithPod, emptied) == nil {
			return nil
		}
		lostSince = cmp.Or(lostSince, time.Now())
		if time.Since(lostSince) < unsealedWithin {
			return nil
		}
		return lostKeys(stored, now, keysLostWithPod, emptied)
	}
	if err := replaceVolume(ctx, r, first.Pod, claim, standby.BackWithin, damage); err != nil {
		return err
	}
	g.Expect(r.Sandbox.StoredKeys(ctx)).To(stillHoldKeys(stored, keysLostWithPod, emptied))
	_, err = standby.AwaitVotes(ctx, r, func(servers []target.RaftServer) error { return target.AllVote(servers, len(states)) })
	if err != nil {
		return err
	}
	if len(stored) == 0 {
		r.PassesAs("the cluster survives a reapply and an empty pod 0")
	}
	if initializer := r.Sandbox.Initializer(); initializer != "" {
		r.Omit("what %s does if the empty pod cannot reach the others", initializer)
	}
	return trial.RoutingConverged(ctx, r) // the first pod may have been active
})

// secondCluster returns a failure if a pod reports another cluster ID. A sealed pod reports none.
func secondCluster(id string, states []target.PodState) error {
	for _, s := range states {
		if s.ClusterID != "" && s.ClusterID != id {
			return initializedAgain.Errorf("", "pod %s was initialized again with its empty volume: it runs cluster %s, "+
				"and the other pods run %s", s.Pod.Name, s.ClusterID, id)
		}
	}
	return nil
}

// lostKeys returns a failure if the manifests had stored enough keys before an event, and no longer do.
func lostKeys(before, after []string, cause conformance.Cause, event string) error {
	if len(before) == 0 || len(after) > 0 {
		return nil
	}
	return cause.Errorf("", "after %s, Vault's keys are no longer in %s", event, english.List(before))
}

func stillHoldKeys(before []string, cause conformance.Cause, event string) OmegaMatcher {
	return conformance.Matcher(func(after []string) error { return lostKeys(before, after, cause, event) })
}
