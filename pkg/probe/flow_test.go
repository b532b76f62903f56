package probe

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// emptyLists is a prober without results. It counts requests, and does not respond while it is blocked.
type emptyLists struct {
	requests atomic.Int64
	blocked  atomic.Bool
}

func (e *emptyLists) RoundTrip(r *http.Request) (*http.Response, error) {
	if e.blocked.Load() {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	e.requests.Add(1)
	header := http.Header{}
	header.Set(wire.HeaderDropped, "0")
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(strings.NewReader(""))}, nil
}

func TestFlowFetchesResultsBetweenPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		lists := &emptyLists{}
		p := &Prober{collector: newCollector(&link{http: &http.Client{Transport: lists}}, clock{}, timeline.New(nil))}
		go p.collector.records(ctx)
		go p.collector.samples(ctx)
		synctest.Wait()
		const short = pollEvery / 10

		before := lists.requests.Load()
		if err := p.Flow(ctx, short); err != nil || lists.requests.Load() != before+2 {
			t.Errorf("Flow read %d lists (%v), want both", lists.requests.Load()-before, err)
		}

		lists.blocked.Store(true)
		began := time.Now()
		if err := p.Flow(ctx, short); err != nil || time.Since(began) != short+pollEvery {
			t.Errorf("with a blocked prober, Flow took %s (%v), want %s", time.Since(began), err, short+pollEvery)
		}
	})
}
