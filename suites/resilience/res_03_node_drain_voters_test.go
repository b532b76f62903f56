package resilience

import (
	"testing"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// servers returns the given numbers of voters and non-voters.
func servers(vote, spare int) []target.RaftServer {
	var all []target.RaftServer
	for i := range vote + spare {
		all = append(all, target.RaftServer{ID: string(rune('a' + i)), Voter: i < vote})
	}
	return all
}

// With redundancy zones half of the servers do not vote, by design.
func TestVotersAreComparedWithTheInitialConfiguration(t *testing.T) {
	moved := servers(3, 3)
	moved[0].Voter, moved[3].Voter = false, true
	for name, c := range map[string]struct {
		before raftVoters
		now    []target.RaftServer
		want   string
	}{
		"all vote":                        {raftVoters{servers: servers(3, 0)}, servers(3, 0), ""},
		"one lost its vote":               {raftVoters{servers: servers(3, 0)}, servers(2, 1), "is not a voter"},
		"one is gone":                     {raftVoters{servers: servers(3, 0)}, servers(2, 0), "has 2 servers"},
		"with spares":                     {raftVoters{servers: servers(3, 3), spares: true}, servers(3, 3), ""},
		"a spare has the vote of another": {raftVoters{servers: servers(3, 3), spares: true}, moved, ""},
		"a vote is lost with spares":      {raftVoters{servers: servers(3, 3), spares: true}, servers(2, 4), "2 of 6 raft servers are voters (a, b)"},
		"a spare is gone":                 {raftVoters{servers: servers(3, 3), spares: true}, servers(3, 2), "3 of 5 raft servers are voters"},
	} {
		err := c.before.checkRestored(c.now)
		testutil.WantError(t, name, err, c.want)
	}
}

// No node is drained if one drain would lose quorum, for example because dead servers are still voters.
func TestDrainThatWouldLoseQuorumIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		vote, spare, pods int
		want              string
	}{
		"three":                      {3, 0, 3, ""},
		"five":                       {5, 0, 5, ""},
		"with spares":                {3, 3, 6, ""},
		"scaled down, and five vote": {5, 0, 3, "raft has 5 voters (a, b, c, d, e) and there are 3 Vault pods"},
		"two":                        {2, 0, 2, "no node was drained"},
	} {
		err := mismatch(raftVoters{servers: servers(c.vote, c.spare)}, tolerateLosingOneOf(c.pods))
		testutil.WantError(t, name, err, c.want)
	}
}
