package sample

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

// appliedIndex is the last raft index that a pod returned.
type appliedIndex struct {
	index    uint64
	at       int64 // when the pod returned it
	reported int64 // when an index was last emitted
}

// recordIndex records a pod's applied index, and emits it if none was emitted for a while or if it decreased. After a
// decrease it also emits the previous index, unless that was emitted already. The caller holds s.mu.
func (s *Sampler) recordIndex(at int64, pod string, index uint64) {
	last := s.index[pod]
	now := appliedIndex{index, at, last.reported}
	emitIndex := func(index uint64, at int64) {
		s.emit(wire.Sample{At: at, Pod: pod, Kind: wire.Index, Value: strconv.FormatUint(index, 10)})
	}
	if index < last.index && last.at != last.reported {
		emitIndex(last.index, last.at)
	}
	if index < last.index || at-last.reported >= int64(wire.IndexEvery) {
		now.reported = at
		emitIndex(index, at)
	}
	s.index[pod] = now
}

// queryTerm queries the raft term of a pod that reports itself active. A standby would forward the request. If the token
// lacks the permission, terms are unknown.
func (s *Sampler) queryTerm(ctx context.Context, client *http.Client, pod string, q query) {
	s.mu.Lock()
	active := s.states[pod][wire.Leader].value == Active
	s.mu.Unlock()
	if !active || s.cfg.Token == "" {
		return
	}
	status, body, err := s.get(ctx, client, pod, q)
	at := s.clock.Now()
	if err != nil || status != http.StatusOK {
		return // the other queries detect an unreachable pod
	}
	var got struct {
		Data struct {
			Leader  string `json:"leader"`
			Servers map[string]struct {
				Term uint64 `json:"last_term"`
			} `json:"servers"`
		} `json:"data"`
	}
	if json.Unmarshal(body, &got) != nil {
		return
	}
	// The leader is the pod itself. Its data about other servers may be stale.
	own := got.Data.Servers[got.Data.Leader]
	if own.Term == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() == nil {
		s.set(at, pod, wire.Term, state{value: strconv.FormatUint(own.Term, 10)})
	}
}
