package degraded

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
)

const (
	// Route is where a sidecar serves its report. The prefix lets Vault's client, with its TLS verification, read it.
	Route = "GET " + control.ReportPath
	// reportTimeout allows for retransmissions, because a report crosses the network that is being tested.
	reportTimeout = 2 * time.Second
)

// report is a peer's part of an examination. The zero value of each field prevents a move or does not affect it.
type report struct {
	Pod       string `json:"pod"`
	Lost      int    `json:"lost"`      // connections to the caller's Vault
	Connected bool   `json:"connected"` // to the third pod, without a loss
	// ReachesRaft means that the third pod responds on Raft's own port, so that the two could elect a leader.
	ReachesRaft bool   `json:"reachesRaft"`
	Available   bool   `json:"available"` // Vault is unsealed, responds, and is not being stopped
	FastDisk    bool   `json:"fastDisk"`
	Leader      string `json:"leader"` // the API address
	Stored      uint64 `json:"stored"` // the last index in the Raft log
	// MovedAgo is the time since this pod last gave up leadership. It does not depend on synchronized clocks.
	MovedAgo   time.Duration `json:"movedAgo"`
	Moves      int           `json:"moves"`      // see status.Leadership
	ServingFor time.Duration `json:"servingFor"` // without an interruption
}

func (w *Watcher) fetchReports(ctx context.Context, inDepth bool) []report {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	query := url.Values{"pod": {w.Pod}, "thorough": {strconv.FormatBool(inDepth)}}
	var requests sync.WaitGroup
	reports := make([]report, len(w.Sidecars))
	for i, pod := range slices.Sorted(maps.Keys(w.Sidecars)) {
		// A silent peer is unfit.
		requests.Go(func() { _ = w.Sidecars[pod].ReadJSON(ctx, nil, path.Base(control.ReportPath), query, &reports[i]) })
	}
	requests.Wait()
	return slices.DeleteFunc(reports, func(r report) bool { return r.Pod == "" })
}

// ServeReport runs the requested tests. The request is not authenticated, so it can only select among the configured
// peers, only one is served for each at a time, and it never causes a move.
func (w *Watcher) ServeReport(out http.ResponseWriter, request *http.Request) {
	ctx, caller, inDepth := request.Context(), request.FormValue("pod"), request.FormValue("thorough") == "true"
	if w.Peers[caller] == nil {
		http.Error(out, "the parameter pod must name a peer", http.StatusBadRequest)
		return
	}
	_, busy := w.callers.LoadOrStore(caller, true)
	if busy {
		http.Error(out, "another test is in progress", http.StatusTooManyRequests)
		return
	}
	defer w.callers.Delete(caller)
	own := w.Board.Leadership()
	r := report{Pod: w.Pod, MovedAgo: time.Since(own.MovedAt), Moves: own.Moves, ServingFor: w.Board.ServingFor()}
	connections := 1
	if inDepth {
		r.FastDisk, connections = w.isFast(ctx), burst
	}
	source, _, _ := net.SplitHostPort(request.RemoteAddr) // set by net/http
	var tests sync.WaitGroup
	for pod, peer := range w.Peers {
		switch {
		case pod == caller:
			tests.Go(func() {
				address, lost := peer.LostConnections(ctx, connections, slow)
				if address == source { // DNS can still have the address of a previous pod
					r.Lost = lost
				}
			})
		case inDepth:
			tests.Go(func() {
				r.ReachesRaft = peer.ServesRaft(ctx, slow)
				_, lost := peer.LostConnections(ctx, connections, slow)
				r.Connected = lost == 0
			})
		}
	}
	if inDepth {
		leader, err := delay.Within(ctx, slow, w.Vault.Leader)
		r.Available, r.Leader, r.Stored = err == nil && !w.Control.StopBegun(), leader.Address, leader.Stored
	}
	tests.Wait()
	_ = json.NewEncoder(out).Encode(r) // the caller may be gone
}

// isFast does not test an active pod, whose own test would then have to wait.
func (w *Watcher) isFast(ctx context.Context) bool {
	if w.active() {
		return w.Board.Leadership().Degraded == ""
	}
	defect, err := w.Control.Examine(ctx, thorough.blocks, fast)
	return err == nil && defect == ""
}
