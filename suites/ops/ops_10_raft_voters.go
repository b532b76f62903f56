package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/vault/api"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

var ops10 = conformance.Check{
	ID: "OPS-10", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedRaft,
	Title:     "Raft has an odd number of voters and no dead server",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the Raft cluster has no dead servers and an odd number of voters, at most seven",
	Source:    "bank-vaults/vault-operator#796: scaled down without remove-peer; vault operator diagnose, Raft quorum check",
	Observe:   "compares sys/storage/raft/configuration with the existing pods; reads sys/storage/raft/autopilot/state for servers that run elsewhere",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The Raft cluster has dead servers or an even number of voters",
		Impact:  "The cluster tolerates one pod failure fewer than expected before it loses quorum.",
		Fix: "Removing a peer that still runs takes it out of the cluster, and a pod that you scale away still counts " +
			"toward quorum until you remove its peer. Remove only the servers whose pods no longer exist, and run " +
			"three or five replicas.",
		Example: `vault operator raft list-peers
vault operator raft remove-peer NODE
`,
	},
}

// maxVoters is the limit that vault operator diagnose applies, because each write waits for a majority.
const maxVoters = 7

var (
	deadServer      = conformance.Cause{ID: "dead-raft-server", Legacy: true}
	unhealthyServer = conformance.Cause{ID: "unhealthy-raft-server", Legacy: true}
	evenVoters      = conformance.Cause{ID: "even-voters", Legacy: true, Problem: "The Raft cluster has an even number of voters"}
	tooManyVoters   = conformance.Cause{ID: "too-many-voters", Legacy: true, Problem: "The Raft cluster has too many voters"}
	twoVoters       = conformance.Cause{ID: "two-pod-quorum", Legacy: true, Problem: "A cluster of two pods is unavailable while either is down", Fix: "Run three pods."} // as in ISO-09
)

var _ = conformance.Assert(ops10, conformance.Conformance, func(ctx ginkgo.SpecContext, _ Gomega, r *conformance.Case) error {
	r.By("listing the Vault pods")
	pods := conformance.Observe(r.Target.Pods(ctx))
	var names []string
	for _, p := range pods {
		names = append(names, p.Name)
	}

	r.By("comparing the Raft servers with the pods, until autopilot has had time to promote them")
	var healthy map[string]bool
	var unread error
	servers, err := standby.AwaitVotes(ctx, r, func(now []target.RaftServer) error {
		// A failed request does not invalidate an earlier response.
		if output, err := healthOfServers(ctx, r); err == nil {
			healthy, unread = output, nil
		} else if healthy == nil {
			unread = err
		}
		return r.Intercept(ctx, func(g Gomega) { g.Expect(now).To(formHealthyQuorum(names, healthy)) })
	})
	if errors.Is(err, target.ErrNoPrivilege) {
		return r.Inconclusive("cannot read the Raft configuration: %w", err)
	}
	if errors.Is(unread, errNoAutopilot) {
		r.NotTested("Raft servers were matched to pods by name only: %v", unread)
	} else {
		r.Unchecked("the health of the Raft servers", unread)
	}
	r.Measure("raft_servers_total", float64(len(servers)))
	if len(servers) < len(pods) && len(servers) > 0 {
		states, stateErr := r.Target.State(ctx)
		r.Unchecked("why a pod is no Raft server", stateErr)
		if removed := standby.Removed(states); removed != nil && errors.Is(err, errMissingVoters) {
			return removed
		} else if removed != nil {
			return errors.Join(err, removed)
		}
	}
	return err
})

var _ = conformance.Lint(ops10, conformance.Static{
	Body: staticVoters, Superseded: true, Remaining: "dead and unhealthy Raft servers", Settings: []string{"replicas"},
})

// staticVoters evaluates the Raft cluster in which every pod is a voter.
func staticVoters(ctx context.Context, r *conformance.Case) error {
	if r.Traits.Storage == "" {
		return r.Skip("the manifests do not show the storage")
	}
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	var servers []target.RaftServer
	var names []string
	for _, p := range pods {
		servers, names = append(servers, target.RaftServer{ID: p.Name, Voter: true}), append(names, p.Name)
	}
	if err = checkQuorum(servers, names, nil); err != nil && isEnterprise(r.Traits) {
		r.Warn("%v, unless some pods join as non-voters", err)
		return nil
	}
	return err
}

var errNoAutopilot = errors.New("autopilot returned no state")

// healthOfServers returns autopilot's health of each Raft server, by ID.
func healthOfServers(ctx context.Context, r *conformance.Case) (map[string]bool, error) {
	healthy := map[string]bool{}
	err := walk.Read(ctx, r, func(c *api.Client) error {
		state, err := c.Sys().RaftAutopilotStateWithContext(ctx)
		if err != nil {
			return fmt.Errorf("reading the autopilot state: %w", err)
		}
		if state == nil {
			return errNoAutopilot
		}
		for id, s := range state.Servers {
			healthy[id] = s.Healthy
		}
		return nil
	})
	return healthy, err
}

func formHealthyQuorum(pods []string, healthy map[string]bool) OmegaMatcher {
	return conformance.Matcher(func(servers []target.RaftServer) error { return checkQuorum(servers, pods, healthy) })
}

// checkQuorum evaluates the Raft configuration. A server that is not a pod of this StatefulSet counts as alive if
// autopilot reports it as healthy.
func checkQuorum(servers []target.RaftServer, pods []string, healthy map[string]bool) error {
	byName := slices.ContainsFunc(servers, func(s target.RaftServer) bool { return slices.Contains(pods, s.ID) })
	voters := len(target.Voters(servers))
	var dead, unhealthy []string
	for _, s := range servers {
		isHealthy, known := healthy[s.ID]
		switch isPod := slices.Contains(pods, s.ID); {
		case isPod && known && !isHealthy:
			unhealthy = append(unhealthy, s.ID)
		case !isPod && known && !isHealthy, !isPod && !known && byName:
			dead = append(dead, s.ID)
		}
	}
	switch {
	case len(dead) > 0:
		return deadServer.Errorf("", "the Raft cluster has %d servers (%d voters) for %d pods, and %s %s dead: each dead voter counts as a failed pod toward quorum; remove it with `vault operator raft remove-peer %s`",
			len(servers), voters, len(pods), strings.Join(dead, ", "), english.Plural(len(dead), "is", "are"), dead[0])
	case len(servers) > len(pods) && len(healthy) == 0:
		return deadServer.Errorf("", "the Raft cluster has %d servers for %d pods: find the dead servers with `vault operator raft list-peers` and remove them with `vault operator raft remove-peer`", len(servers), len(pods))
	case len(unhealthy) > 0:
		return unhealthyServer.Errorf("", "autopilot reports Raft server %s as unhealthy: check its log and the active pod's log to find out why it is lagging", strings.Join(unhealthy, ", "))
	case voters > 1 && voters%2 == 0:
		cause := evenVoters.With(strconv.Itoa(voters))
		if voters == 2 {
			cause = twoVoters
		}
		if voters < len(pods) && len(pods)%2 == 1 { // the number of pods is right
			cause.Problem, cause.Fix = "", "Read in the log of each pod that does not vote why it has not joined or caught up."
			return cause.Errorf("", "the Raft cluster has %d voters, expected an odd number: %w%s", voters, errMissingVoters, withoutVote(servers, pods, byName))
		}
		return cause.Errorf("", "the Raft cluster has %d voters, expected an odd number: a cluster of %d tolerates no more failures than a cluster of %d; run %d or %d pods", voters, voters, voters-1, voters-1, voters+1)
	case voters > maxVoters:
		return tooManyVoters.With(strconv.Itoa(voters)).Errorf("", "the Raft cluster has %d voters, expected at most %d: every write waits for %d of them", voters, maxVoters, voters/2+1)
	}
	return nil
}

var errMissingVoters = errors.New("not every pod votes")

// withoutVote names the pods that are no voters, as the end of a sentence. byName means that the servers have their names.
func withoutVote(servers []target.RaftServer, pods []string, byName bool) string {
	if !byName {
		return ""
	}
	others := slices.DeleteFunc(slices.Clone(pods), func(pod string) bool {
		return slices.ContainsFunc(servers, func(s target.RaftServer) bool { return s.ID == pod && s.Voter })
	})
	return "; " + english.List(others) + english.Plural(len(others), " does", " do") + " not"
}
