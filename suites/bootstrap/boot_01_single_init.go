package bootstrap

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

var boot01 = conformance.Check{
	ID: "BOOT-01", Area: area, Level: conformance.Must, Manner: conformance.ReadOnly,
	Assertion: "Vault was initialized exactly once: every pod reports the same cluster_id and, in a stack that vaultproof deployed, every Raft server is a voter",
	Source:    "hashicorp/vault#19952",
	Observe:   "GET sys/health on every pod; GET sys/storage/raft/configuration",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The pods do not form one cluster in which every pod is a voter",
		Impact:  "Losing one more pod can cost the cluster its quorum.",
		Fix:     "List the Raft peers, remove those that no longer exist, and join the pods that are missing.",
		Example: `vault operator raft list-peers
vault operator raft remove-peer NODE
`,
	},
}

var _ = conformance.It(boot01, conformance.Conformance, func(ctx ginkgo.SpecContext, r *conformance.Case) error {
	states, err := r.State(ctx)
	if err != nil {
		return err
	}
	ids := make([]identity, 0, len(states))
	for _, s := range states {
		ids = append(ids, identity{pod: s.Pod.Name, silent: s.Err, sealed: s.Sealed, initialized: s.Initialized, clusterID: s.ClusterID})
	}
	err = oneCluster(ids)
	if errors.Is(err, errNoEvidence) {
		return r.ObservationError(err)
	}
	if err != nil {
		return err
	}
	traits, err := r.Target.Traits(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	switch {
	case !traits.Raft():
		r.Note("no Raft configuration to check: the storage backend is %s", traits.Storage)
		return nil
	case !traits.Bootstrap: // other deployments may have deliberate non-voters, one per zone
		r.Note("Raft voters are checked by OPS-10")
		return nil
	}
	servers, err := r.Target.RaftServers(ctx)
	if errors.Is(err, target.ErrNoPrivilege) && !r.Target.HasToken() {
		return r.Skip("cannot read the Raft configuration: %v", err)
	}
	if err != nil {
		return r.ObservationError(err)
	}
	r.Measure("raft_servers_total", float64(len(servers)))
	return target.AllVote(servers, r.Target.Replicas)
})

// identity is the cluster membership that a pod reports.
type identity struct {
	pod, clusterID      string
	initialized, sealed bool
	silent              error // set if the pod did not respond
}

// oneCluster verifies that all pods belong to one initialized cluster. It returns errNoEvidence if the pods that
// responded agree but another could not be queried.
func oneCluster(ids []identity) error {
	byID := map[string][]string{}
	var silent error
	for _, id := range ids {
		switch {
		case id.silent != nil:
			silent = fmt.Errorf("%w: cannot query pod %s: %w", errNoEvidence, id.pod, id.silent)
			continue
		case !id.initialized:
			return fmt.Errorf("sys/health of pod %s reports initialized=false, want true on every pod", id.pod)
		case id.sealed:
			return fmt.Errorf("sys/health of pod %s reports sealed=true and therefore no cluster_id", id.pod)
		case id.clusterID == "":
			return fmt.Errorf("sys/health of pod %s reports no cluster_id", id.pod)
		}
		byID[id.clusterID] = append(byID[id.clusterID], id.pod)
	}
	if len(byID) < 2 {
		return silent
	}
	var words []string
	for id, pods := range byID {
		words = append(words, fmt.Sprintf("%s on %s", id, strings.Join(pods, ", ")))
	}
	slices.Sort(words)
	return fmt.Errorf("sys/health reports %d cluster_ids (%s), want one: Vault was initialized more than once (hashicorp/vault#19952)", len(byID), strings.Join(words, "; "))
}
