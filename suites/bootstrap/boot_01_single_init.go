package bootstrap

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

var boot01 = conformance.Check{
	ID: "BOOT-01", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "all pods belong to one initialized cluster",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "Vault was initialized exactly once: several pods have a storage with high availability, every pod reports the same cluster_id and, in a stack that vaultproof deployed, every Raft server is a voter",
	Source:    "hashicorp/vault#19952",
	Observe:   "GET sys/health on every pod; GET sys/storage/raft/configuration",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The pods do not form one cluster in which every pod is a voter",
		Impact:  "Losing one more pod can cost the cluster its quorum.",
		Fix: "Removing a peer that still runs takes it out of the cluster, and a pod of a second cluster can join " +
			"only after its data is deleted. List the Raft peers, and remove only those whose pods no longer exist. " +
			"Take a snapshot of each cluster before you join the missing pods.",
		Example: `vault operator raft list-peers
vault operator raft remove-peer NODE
`,
	},
}

var _ = conformance.Explain(boot01, noHighAvailability, standby.RemovedFromRaft)

var _ = conformance.Assert(boot01, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := electOneActive(r.Traits); err != nil {
		return err
	}

	r.By("comparing the cluster_id of every pod")
	states, err := r.State(ctx)
	if err != nil {
		return err // a Vault without pods fails the check
	}
	g.Expect(states).To(formOneCluster())

	r.By("reading the Raft configuration")
	switch traits := conformance.Observe(r.Target.Traits(ctx)); {
	case !traits.Raft():
		r.Note("no Raft configuration to check: the storage backend is %s", traits.Storage)
		return nil
	case !traits.Bootstrap: // other deployments may have deliberate non-voters, one per zone
		r.Note("Raft voters are checked by OPS-10")
		return nil
	}
	servers, err := standby.AwaitVotes(ctx, r, func(now []target.RaftServer) error {
		return target.AllVote(now, r.Target.Replicas)
	})
	if errors.Is(err, target.ErrNoPrivilege) && !r.Target.HasToken() {
		return r.Skip("cannot read the Raft configuration: %v", err)
	}
	if !conformance.IsFailure(err) {
		conformance.Prepare(err)
	}
	r.Measure("raft_servers_total", float64(len(servers)))
	return err
})

var _ = conformance.Lint(boot01, conformance.Static{
	Body: nextstart.OfConfig(func(r *conformance.Case, _ *nextstart.Start) error { return electOneActive(r.Traits) }),

	Remaining: "the cluster IDs and the Raft servers", Settings: []string{"storage", "replicas"},
})

var noHighAvailability = conformance.Cause{
	ID: "no-high-availability", Risk: conformance.RiskData, Problem: "Several pods run on a storage without high availability",
	Fix: "Another storage starts empty, and one replica serves only the data of the first pod, so back up each " +
		"pod's data first. Then set ha_enabled if the storage supports it, migrate to Raft, or run one replica.",
}

// electOneActive verifies that several pods have a storage that elects one of them. OPS-21 reports storage in memory.
func electOneActive(t target.Traits) error {
	if !t.Standalone || t.Replicas < 2 || t.Unknown[target.TraitHA] != "" || t.DataInMemory() {
		return nil
	}
	problem, consequence := "has no high availability", "every pod is active at once, and they overwrite each other's data"
	if nextstart.HasOptionalHA(t.Storage) {
		problem = "has no high availability without ha_enabled"
	} else if t.DataInFolder() {
		consequence = "each pod is a separate Vault with its own data, or they overwrite each other's on a shared volume"
	}
	return noHighAvailability.Errorf("", "storage %q %s, but Vault has %d replicas: %s", t.Storage, problem, t.Replicas, consequence)
}

// formOneCluster verifies that all pods belong to one initialized cluster. It reports errNoEvidence if the pods that
// responded agree but another could not be queried.
func formOneCluster() OmegaMatcher {
	return conformance.Matcher(func(states []target.PodState) error {
		if removed := standby.Removed(states); removed != nil {
			return removed
		}
		byID := map[string][]string{}
		var unreachable error
		for _, s := range states {
			switch {
			case s.Err != nil:
				unreachable = fmt.Errorf("%w: cannot query pod %s: %w", errNoEvidence, s.Pod.Name, s.Err)
				continue
			case !s.Initialized:
				return fmt.Errorf("sys/health of pod %s reports initialized=false, want true on every pod", s.Pod.Name)
			case s.Sealed:
				return fmt.Errorf("sys/health of pod %s reports sealed=true and therefore no cluster_id", s.Pod.Name)
			case s.ClusterID == "":
				return fmt.Errorf("sys/health of pod %s reports no cluster_id", s.Pod.Name)
			}
			byID[s.ClusterID] = append(byID[s.ClusterID], s.Pod.Name)
		}
		if len(byID) < 2 {
			return unreachable
		}
		var clusters []string
		for id, pods := range byID {
			clusters = append(clusters, fmt.Sprintf("%s on %s", id, strings.Join(pods, ", ")))
		}
		slices.Sort(clusters)
		return fmt.Errorf("sys/health reports %d cluster_ids (%s), want one: Vault was initialized more than once (hashicorp/vault#19952)", len(byID), strings.Join(clusters, "; "))
	})
}
