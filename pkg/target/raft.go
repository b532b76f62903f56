package target

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// raftConfiguration is the API path that lists the Raft servers.
const raftConfiguration = "sys/storage/raft/configuration"

// RaftServer is one entry of the Raft configuration.
type RaftServer struct {
	ID string
	// Address is the HOST:PORT that the server advertises to the others.
	Address string
	Voter   bool
}

// RaftServers reads the Raft configuration from the active pod. It returns [ErrNoPrivilege] if no available token may
// read it.
func (t *Target) RaftServers(ctx context.Context) ([]RaftServer, error) {
	secret, err := t.ReadPrivileged(ctx, raftConfiguration)
	if err != nil {
		return nil, err
	}
	return parseRaftServers(secret.Data)
}

func parseRaftServers(data map[string]any) ([]RaftServer, error) {
	config, _ := data["config"].(map[string]any)
	list, ok := config["servers"].([]any)
	if !ok {
		return nil, fmt.Errorf("the response of %s has no config.servers", raftConfiguration)
	}
	servers := make([]RaftServer, 0, len(list))
	for _, entry := range list {
		fields, _ := entry.(map[string]any)
		id, _ := fields["node_id"].(string)
		voter, known := fields["voter"].(bool)
		if id == "" || !known {
			return nil, fmt.Errorf("a server in %s lacks its node_id or voter", raftConfiguration)
		}
		address, _ := fields["address"].(string)
		servers = append(servers, RaftServer{ID: id, Address: address, Voter: voter})
	}
	return servers, nil
}

// MayHaveSpares reports whether this kind of Vault can have Raft servers that are temporarily or permanently
// non-voters. In Vault Community Edition a non-voter indicates a problem.
func (t Traits) MayHaveSpares() bool {
	return t.Product == ProductOpenBao || IsEnterprise(t.Version)
}

// Voters returns the servers that are voters.
func Voters(servers []RaftServer) []RaftServer {
	return slices.DeleteFunc(slices.Clone(servers), func(s RaftServer) bool { return !s.Voter })
}

// minVoters is the number of voters that Raft needs to tolerate the loss of one.
const minVoters = 3

// EnoughVote returns an error if there are too few voters in a Raft configuration that may have non-voters. In a new
// Vault, autopilot promotes most servers later.
func EnoughVote(servers []RaftServer) error {
	if votes, want := len(Voters(servers)), min(minVoters, len(servers)); votes < want {
		return fmt.Errorf("%d of %d raft servers are voters, want at least %d so that the quorum survives the loss of one",
			votes, len(servers), want)
	}
	return nil
}

// AllVote returns an error unless there is one Raft server for each replica and all of them are voters.
func AllVote(servers []RaftServer, replicas int) error {
	var names []string
	for _, s := range servers {
		if !s.Voter {
			return fmt.Errorf("raft server %s is not a voter, want all %d servers to be voters", s.ID, replicas)
		}
		names = append(names, s.ID)
	}
	if len(servers) != replicas {
		return fmt.Errorf("raft's configuration has %d servers (%s), want %d, one for each replica",
			len(servers), strings.Join(names, ", "), replicas)
	}
	return nil
}
