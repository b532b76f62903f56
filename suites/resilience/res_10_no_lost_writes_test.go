package resilience

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/promisecheck"
	"github.com/vaultproof/vaultproof/pkg/record/history"
)

func TestKeepEveryGuarantee(t *testing.T) {
	broken := promisecheck.Promise{Text: "acknowledged writes are not lost", Judged: 10, Of: "acknowledged writes", Broken: []string{"key a, version 3: it is at version 2"}}
	for name, c := range map[string]struct {
		judgement promisecheck.Judgement
		want      string
	}{
		"kept":             {promisecheck.Judgement{Promises: []promisecheck.Promise{{Judged: 10}}}, ""},
		"a loss":           {promisecheck.Judgement{Promises: []promisecheck.Promise{broken}}, "was violated once in 10 acknowledged writes: key a, version 3: it is at version 2"},
		"a gap":            {promisecheck.Judgement{Gaps: []string{"RES-01#1: too little traffic"}}, "too little traffic"},
		"a loss and a gap": {promisecheck.Judgement{Promises: []promisecheck.Promise{broken}, Gaps: []string{"too little traffic"}}, "was violated"},
	} {
		err := mismatch(c.judgement, keepEveryGuarantee(&conformance.Case{}))
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestNextFault(t *testing.T) {
	faults := []time.Time{time.Unix(10, 0), time.Unix(20, 0)}
	for at, want := range map[int64]int{5: 0, 15: 1, 25: 1} {
		if got := nextFault(faults, time.Unix(at, 0)); got != want {
			t.Errorf("a write at %d is blamed on fault %d, want %d", at, got, want)
		}
	}
	if got := nextFault(nil, time.Now()); got != -1 {
		t.Errorf("without faults: %d", got)
	}
}

// The standbys of a primary may lag. On a secondary, the active pod may lag too.
func TestStaleReadScope(t *testing.T) {
	for mode, want := range map[string]history.OldReads{"primary": history.OfStandbys, "disabled": history.OfStandbys, "": history.OfStandbys, "secondary": history.OfAll} {
		if got := staleReadScope(&api.HealthResponse{ReplicationPerformanceMode: mode}, nil); got != want {
			t.Errorf("replication mode %q: %q, want %q", mode, got, want)
		}
	}
	if got := staleReadScope(nil, errors.New("no answer")); got != history.OfAll {
		t.Errorf("without a response: %q, want stale reads allowed from all pods", got)
	}
}
