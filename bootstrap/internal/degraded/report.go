package degraded

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	reportPath = "peer-report"
	// Route is where a sidecar serves its report. The prefix lets Vault's client, with its TLS verification, read it.
	Route = "GET /v1/" + reportPath
	// reportTimeout allows for retransmissions, because a report crosses the network that is being tested.
	reportTimeout = 2 * time.Second
)

// report is a peer's part of an examination. The zero value of each field prevents a move or does not affect it.
type report struct {
	Pod       string `json:"pod"`
	Lost      int    `json:"lost"`      // connections to the caller's Vault
	Connected bool   `json:"connected"` // to the third pod, without a loss
	Available bool   `json:"available"` // Vault is unsealed, responds, and is not being stopped
	FastDisk  bool   `json:"fastDisk"`
	Leader    string `json:"leader"` // the API address
	Stored    uint64 `json:"stored"` // the last index in the Raft log
	// MovedAgo is the time since this pod last gave up leadership. It does not depend on synchronized clocks.
	MovedAgo   time.Duration `json:"movedAgo"`
	ServingFor time.Duration `json:"servingFor"` // without an interruption
}

func (w *Watcher) fetchReports(ctx context.Context, thorough bool) []report {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	query := url.Values{"pod": {w.Pod}, "thorough": {strconv.FormatBool(thorough)}}
	var requests sync.WaitGroup
	reports := make([]report, len(w.Sidecars))
	for i, sidecar := range w.Sidecars {
		requests.Go(func() { _ = sidecar.ReadJSON(ctx, nil, reportPath, query, &reports[i]) }) // a silent peer is unfit
	}
	requests.Wait()
	return slices.DeleteFunc(reports, func(r report) bool { return r.Pod == "" })
}

// ServeReport runs the requested tests. The request is not authenticated, so it can only select among the configured
// peers, it never causes a move, and only one is served at a time.
func (w *Watcher) ServeReport(out http.ResponseWriter, request *http.Request) {
	free := w.testing.TryLock()
	if !free {
		http.Error(out, "another test is in progress", http.StatusTooManyRequests)
		return
	}
	defer w.testing.Unlock()
	ctx, caller, thorough := request.Context(), request.FormValue("pod"), request.FormValue("thorough") == "true"
	r := report{Pod: w.Pod, MovedAgo: time.Since(w.Board.Leadership().MovedAt), ServingFor: w.Board.ServingFor()}
	connections := 1
	if thorough {
		r.FastDisk = w.Control.WriteDisk(ctx, blocks, fast) == nil
		leader, err := w.queryLeader(ctx, slow)
		r.Available, r.Leader, r.Stored = err == nil && !w.Control.StopBegun(), leader.Address, leader.Stored
		connections = burst
	}
	source, _, _ := net.SplitHostPort(request.RemoteAddr) // set by net/http
	for pod, peer := range w.Peers {
		switch {
		case pod == caller:
			address, lost := peer.LostConnections(ctx, connections, slow)
			if address == source { // DNS can still have the address of a previous pod
				r.Lost = lost
			}
		case thorough:
			_, lost := peer.LostConnections(ctx, connections, slow)
			r.Connected = lost == 0
		}
	}
	_ = json.NewEncoder(out).Encode(r) // the caller may be gone
}
