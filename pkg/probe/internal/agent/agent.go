// Package agent is the prober's control API. It starts and stops the load and the sampler, and serves their results.
package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/contention"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/feed"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/load"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/sample"
	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

const (
	maxRecords = 1_000_000 // buffered for a suite that lost its connection: about 300 MB
	maxSamples = 200_000
	page       = 5_000       // entries per response
	longPoll   = time.Second // how long a request waits for new entries
	maxBody    = 1 << 20     // bytes of a request
)

// Agent is the state behind the API.
type Agent struct {
	ctx     context.Context // of the process
	log     *slog.Logger
	clock   wire.Ticker
	records *feed.Feed[wire.Record]
	samples *feed.Feed[wire.Sample]

	mu      sync.Mutex
	load    *load.Load
	sampler *sample.Sampler
	stop    context.CancelFunc // ends the load and the sampler
	done    chan struct{}      // closed when both have ended
}

// New returns an agent that runs until ctx is done.
func New(ctx context.Context, log *slog.Logger) *Agent {
	return &Agent{
		ctx: ctx, log: log, clock: wire.NewTicker(),
		records: feed.New[wire.Record](maxRecords), samples: feed.New[wire.Sample](maxSamples),
	}
}

// Handler serves the API.
func (a *Agent) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+wire.PathHealth, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	mux.HandleFunc("GET "+wire.PathClock, func(w http.ResponseWriter, _ *http.Request) { respond(w, wire.Clock{Now: a.clock.Now()}) })
	mux.HandleFunc("POST "+wire.PathStart, a.handleStart)
	mux.HandleFunc("PUT "+wire.PathPods, updateHandler(a, setPods))
	mux.HandleFunc("PUT "+wire.PathThin, updateHandler(a, thin))
	mux.HandleFunc("PUT "+wire.PathDefaultClient, updateHandler(a, resetDefaultClient))
	mux.HandleFunc("DELETE "+wire.PathDefaultClient, updateHandler(a, stopDefaultClient))
	mux.HandleFunc("GET "+wire.PathRecords, func(w http.ResponseWriter, r *http.Request) { serve(w, r, a.records) })
	mux.HandleFunc("GET "+wire.PathSamples, func(w http.ResponseWriter, r *http.Request) { serve(w, r, a.samples) })
	mux.HandleFunc("POST "+wire.PathStop, a.handleStop)
	mux.HandleFunc("POST "+wire.PathFinal, a.handleFinal)
	return mux
}

func (a *Agent) handleStart(w http.ResponseWriter, r *http.Request) {
	var cfg wire.Config
	if !decode(w, r, &cfg) {
		return
	}
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.load != nil {
		http.Error(w, "the prober has already started", http.StatusConflict)
		return
	}
	emit := func(s wire.Sample) {
		a.samples.Add(func(n int64) wire.Sample { s.N = n; return s })
	}
	sampler, err := sample.New(cfg, a.clock, emit)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ld, err := load.New(cfg, a.clock, func(rec wire.Record) {
		rec.Pod = sampler.PodOf(rec.Pod)
		a.records.Add(func(n int64) wire.Record { rec.N = n; return rec })
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ld.IsStandby = sampler.IsStandby
	ctx, stop := context.WithCancel(a.ctx)
	a.load, a.sampler, a.stop, a.done = ld, sampler, stop, make(chan struct{})
	go func(done chan struct{}) {
		defer close(done)
		var all sync.WaitGroup
		all.Go(func() { ld.Run(ctx) })
		all.Go(func() { sampler.Run(ctx) })
		if len(cfg.Pods) > 0 { // samples are not needed otherwise
			all.Go(func() { contention.Watch(ctx, a.clock, emit) })
		}
		all.Wait()
	}(a.done)
	a.log.Info("started", "address", cfg.Address, "rate", cfg.Rate, "keys", cfg.Keys, "pods", len(cfg.Pods))
	w.WriteHeader(http.StatusNoContent)
}

// updateHandler decodes a PUT request and applies it to the running load and sampler.
func updateHandler[T any](a *Agent, take func(*load.Load, *sample.Sampler, T) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var update T
		if !decode(w, r, &update) {
			return
		}
		a.mu.Lock()
		ld, sampler := a.load, a.sampler
		a.mu.Unlock()
		if ld == nil {
			http.Error(w, "the prober has not started", http.StatusConflict)
			return
		}
		if err := take(ld, sampler, update); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}
}

func setPods(ld *load.Load, sampler *sample.Sampler, pods wire.Pods) error {
	ld.SetPods(pods)
	sampler.SetPods(pods)
	return nil
}

func thin(ld *load.Load, _ *sample.Sampler, t wire.Thin) error { return ld.Thin(t.OneIn) }

func resetDefaultClient(ld *load.Load, _ *sample.Sampler, _ struct{}) error {
	return ld.ResetDefaultClient()
}

func stopDefaultClient(ld *load.Load, _ *sample.Sampler, _ struct{}) error {
	return ld.StopDefaultClient()
}

func (a *Agent) handleStop(w http.ResponseWriter, r *http.Request) {
	if a.finish(w, r) != nil {
		w.WriteHeader(http.StatusNoContent)
	}
}

// finish stops the load, waits for the operations in flight, and returns the load. If no load runs, it responds with
// an error and returns nil.
func (a *Agent) finish(w http.ResponseWriter, r *http.Request) *load.Load {
	a.mu.Lock()
	ld, stop, done := a.load, a.stop, a.done
	a.mu.Unlock()
	if ld == nil {
		http.Error(w, "the prober has not started", http.StatusConflict)
		return nil
	}
	stop()
	select {
	case <-done:
	case <-r.Context().Done():
	}
	return ld
}

func (a *Agent) handleFinal(w http.ResponseWriter, r *http.Request) {
	ld := a.finish(w, r)
	if ld == nil {
		return
	}
	ctx, partial := r.Context(), r.URL.Query().Has(wire.QueryTimeout)
	if partial {
		timeout, err := time.ParseDuration(r.URL.Query().Get(wire.QueryTimeout))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	final, err := ld.Final(ctx)
	if err != nil && !partial {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	respond(w, final)
}

// serve responds with the entries after ?after=N, one JSON object per line.
func serve[T any](w http.ResponseWriter, r *http.Request, f *feed.Feed[T]) {
	text := r.URL.Query().Get("after")
	after, err := strconv.ParseInt(cmp.Or(text, "0"), 10, 64)
	if err != nil {
		http.Error(w, fmt.Sprintf("after=%q is not a number", text), http.StatusBadRequest)
		return
	}
	f.Forget(after) // the request shows that the client has all earlier entries
	items, dropped := f.After(r.Context(), after, page, longPoll)
	w.Header().Set("Content-Type", "application/x-ndjson")
	w.Header().Set(wire.HeaderDropped, strconv.FormatInt(dropped, 10))
	enc := json.NewEncoder(w)
	for i := range items {
		if err := enc.Encode(&items[i]); err != nil {
			return // the client disconnected; it will retry
		}
	}
}

func decode(w http.ResponseWriter, r *http.Request, into any) bool {
	dec := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody))
	dec.DisallowUnknownFields()
	if dec.Decode(into) != nil || dec.Decode(&struct{}{}) != io.EOF {
		// The text of a JSON error may quote the input, and the input may hold
		// a token.
		http.Error(w, "the request body is not the expected JSON", http.StatusBadRequest)
		return false
	}
	return true
}

func respond(w http.ResponseWriter, value any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(value) // an error means that the client disconnected
}
