package resilience

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/standby"
)

// raftVoters is the raft configuration before the first drain.
type raftVoters struct {
	servers []target.RaftServer
	// spares is true if non-voters are expected. With redundancy zones, one is promoted when a voter is lost.
	spares bool
}

// majority returns the quorum size.
func (v raftVoters) majority() int { return len(target.Voters(v.servers))/2 + 1 }

// readVoters reads the raft configuration before the first drain. Its error is the check's result.
func readVoters(ctx context.Context, r *conformance.Case, traits target.Traits) (raftVoters, error) {
	v := raftVoters{spares: traits.MayHaveSpares()}
	var err error
	v.servers, err = standby.AwaitVotes(ctx, r, func(now []target.RaftServer) error {
		if v.spares {
			return target.EnoughVote(now)
		}
		return target.AllVote(now, r.Target.Replicas)
	})
	if errors.Is(err, target.ErrNoPrivilege) {
		return v, r.Skip("cannot read the raft voters: %v", err)
	}
	if conformance.IsFailure(err) {
		return v, fmt.Errorf("before any drain: %w", err)
	}
	return v, err
}

// tolerateLosingOneOf requires that the voters keep quorum without any one pod. They do not with two pods, or with
// dead servers in the raft configuration.
func tolerateLosingOneOf(pods int) types.GomegaMatcher {
	return conformance.Matcher(func(v raftVoters) error {
		if pods-1 >= v.majority() {
			return nil
		}
		return fmt.Errorf("raft has %d voters (%s) and there are %d Vault pods, so losing any pod leaves fewer than the quorum of %d; "+
			"no node was drained: add pods, or remove dead servers (vault operator raft remove-peer)",
			len(target.Voters(v.servers)), idsOf(target.Voters(v.servers)), pods, v.majority())
	})
}

// awaitRestored checks the raft configuration after a drain.
func (v raftVoters) awaitRestored(ctx context.Context, r *conformance.Case) error {
	if v.spares {
		_, err := standby.AwaitVotes(ctx, r, v.checkRestored)
		return err
	}
	now, err := r.Target.RaftServers(ctx)
	if err != nil {
		return r.ObservationError(err)
	}
	return v.checkRestored(now)
}

// checkRestored checks that all voters are back. With spares, another server may have been promoted instead.
func (v raftVoters) checkRestored(now []target.RaftServer) error {
	if !v.spares {
		return target.AllVote(now, len(v.servers))
	}
	if before, after := target.Voters(v.servers), target.Voters(now); len(after) < len(before) || len(now) != len(v.servers) {
		return fmt.Errorf("after the drain, %d of %d raft servers are voters (%s); "+
			"want the same numbers as before the first drain: %d of %d (%s)",
			len(after), len(now), idsOf(after), len(before), len(v.servers), idsOf(before))
	}
	return nil
}

// idsOf returns the sorted server IDs as a comma-separated list.
func idsOf(servers []target.RaftServer) string {
	var ids []string
	for _, s := range servers {
		ids = append(ids, s.ID)
	}
	slices.Sort(ids)
	return strings.Join(ids, ", ")
}
