package target

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func raftAnswer(servers ...any) map[string]any {
	return map[string]any{"config": map[string]any{"servers": servers}}
}

func TestRaftServers(t *testing.T) {
	voter := map[string]any{"node_id": "vault-0", "address": "vault-0.vault-internal:8201", "voter": true}
	got, err := parseRaftServers(raftAnswer(voter, map[string]any{"node_id": "vault-1", "voter": false}))
	testutil.Must(t, err)
	if len(got) != 2 || got[0] != (RaftServer{ID: "vault-0", Address: "vault-0.vault-internal:8201", Voter: true}) || got[1] != (RaftServer{ID: "vault-1"}) {
		t.Errorf("servers %v", got)
	}
	for name, data := range map[string]map[string]any{
		"nothing":  nil,
		"no id":    raftAnswer(map[string]any{"voter": true}),
		"no voter": raftAnswer(map[string]any{"node_id": "vault-0"}),
		"a number": raftAnswer(7),
	} {
		if got, err := parseRaftServers(data); err == nil {
			t.Errorf("%s is read as %v", name, got)
		}
	}
}

func TestAllVote(t *testing.T) {
	three := []RaftServer{{ID: "vault-0", Voter: true}, {ID: "vault-1", Voter: true}, {ID: "vault-2", Voter: true}}
	if err := AllVote(three, 3); err != nil {
		t.Error(err)
	}
	for want, servers := range map[string][]RaftServer{
		"vault-1 is not a voter":      {{ID: "vault-0", Voter: true}, {ID: "vault-1"}, {ID: "vault-2", Voter: true}},
		"has 2 servers":               three[:2],
		"has 4 servers (vault-0, vau": append(three[:3:3], RaftServer{ID: "vault-9", Voter: true}),
	} {
		if err := AllVote(servers, 3); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestEnoughVote(t *testing.T) {
	servers := func(votes, spares int) []RaftServer {
		all := make([]RaftServer, votes+spares)
		for i := range votes {
			all[i].Voter = true
		}
		return all
	}
	for name, c := range map[string]struct {
		servers []RaftServer
		enough  bool
	}{
		"redundancy zones":     {servers(3, 3), true},
		"deployed just now":    {servers(1, 2), false},
		"one lost its vote":    {servers(2, 1), false},
		"two pods, which vote": {servers(2, 0), true},
		"a single pod":         {servers(1, 0), true},
	} {
		if err := EnoughVote(c.servers); (err == nil) != c.enough {
			t.Errorf("%s: %v, want enough: %t", name, err, c.enough)
		}
	}
}

func TestMayHaveSpares(t *testing.T) {
	for version, want := range map[string]bool{"1.21.1": false, "1.21.1+ent": true, "1.21.1+ent.hsm": true, "": false} {
		if got := (Traits{Product: ProductVault, Version: version}).MayHaveSpares(); got != want {
			t.Errorf("Vault %s may have servers that do not vote: %t, want %t", version, got, want)
		}
	}
	if !(Traits{Product: ProductOpenBao, Version: "2.5.0"}).MayHaveSpares() {
		t.Error("OpenBao has servers that do not vote too")
	}
}
