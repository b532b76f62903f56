package vaultmatch

import (
	"fmt"
	"strings"

	"github.com/onsi/gomega/types"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// HaveVoters succeeds if exactly n raft servers are voters. There may be additional non-voters.
func HaveVoters(n int) types.GomegaMatcher {
	return matcher[[]target.RaftServer]{
		Name: "HaveVoters", From: "Target.RaftServers",
		Wrong: func(servers []target.RaftServer) string {
			voters, others := byVote(servers)
			if len(voters) == n {
				return ""
			}
			return fmt.Sprintf("%d of %d raft servers are voters, want %d; voters: %s; non-voters: %s",
				len(voters), len(servers), n, list(voters), list(others))
		},
		Right: func(servers []target.RaftServer) string {
			voters, _ := byVote(servers)
			return fmt.Sprintf("raft has %d voters: %s", len(voters), list(voters))
		},
	}
}

// byVote splits the server IDs into voters and non-voters.
func byVote(servers []target.RaftServer) (voters, others []string) {
	for _, s := range servers {
		if s.Voter {
			voters = append(voters, s.ID)
		} else {
			others = append(others, s.ID)
		}
	}
	return voters, others
}

func list(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(names, ", ")
}
