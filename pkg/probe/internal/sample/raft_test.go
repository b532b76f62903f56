package sample

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

func TestRaftIsFollowed(t *testing.T) {
	b := newBench(t)
	b.server.Raft("one", 100, 3)
	b.await(wire.Cluster, "one")
	b.await(wire.Index, "100")
	b.await(wire.Term, "3")
	b.server.Raft("another", 99, 4)
	b.await(wire.Index, "99") // immediately, because it decreased
	b.await(wire.Cluster, "another")
	b.await(wire.Term, "4")
	b.server.Become(false, false, "")
	b.await(wire.Leader, Standby)
	b.server.Raft("another", 99, 5) // a standby knows the term only indirectly
	b.server.Become(false, true, "")
	b.await(wire.Seal, Sealed)
	if s := b.last(wire.Term); s.Value != "4" {
		t.Errorf("a pod that is not active reported term %s", s.Value)
	}
}

func TestAGrowingIndexIsEmittedPeriodically(t *testing.T) {
	var got []string
	s := &Sampler{index: map[string]appliedIndex{}, emit: func(s wire.Sample) { got = append(got, s.Value) }}
	second := int64(wire.IndexEvery)
	for _, reported := range []struct {
		at    int64
		index uint64
	}{{second, 10}, {second + 1, 11}, {2*second - 1, 20}, {2 * second, 21}, {2*second + 1, 22}, {2*second + 2, 19}, {2*second + 3, 20}} {
		s.recordIndex(reported.at, "vault-0", reported.index)
	}
	if want := "10 21 22 19"; strings.Join(got, " ") != want {
		t.Errorf("emitted %v, want %s", got, want)
	}
}
