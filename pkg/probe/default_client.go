package probe

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// HTTP2PingSetting is the Go statement that makes a vault/api client close a silent connection after 4 s. config is the
// result of api.DefaultConfig.
const HTTP2PingSetting = `config.HttpClient.Transport.(*http.Transport).HTTP2 = ` +
	`&http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: 2 * time.Second}`

const (
	// firstResponseTimeout is how long a new default client may take to be served.
	firstResponseTimeout = 4 * time.Second
	// servedWithin is the maximum age of the newest success of a client that counts as served.
	servedWithin = Patience + pollEvery
)

// ClientOutages is what the default client observed in a span.
type ClientOutages struct {
	// Measured is false if the client was not served just before the span, or if nothing is known about the span yet.
	// The other fields are then empty.
	Measured bool
	// Windows are the outages, as [Outages] defines them.
	Windows []Window
	// Failed counts the requests that got an error after the client's retries, or had no response in the span.
	Failed int
	// Served reports whether the client was served at the end of the span.
	Served bool
}

// ResetDefaultClient starts a client with the default transport of vault/api, and waits until it is served. The load
// discards connections that fail, whereas this client keeps them and retries, as applications do. Call it
// before each fault: it replaces the previous client, whose connection may be dead or lead to a standby.
//
// Only [Prober.DefaultClient] reports the client's requests.
func (p *Prober) ResetDefaultClient(ctx context.Context) error {
	err := p.link.send(ctx, http.MethodPut, wire.PathDefaultClient, struct{}{}, nil)
	if err != nil {
		return fmt.Errorf("starting the default client: %w", err)
	}
	for started := time.Now(); time.Since(started) < firstResponseTimeout; {
		if err := p.Flow(ctx, wire.DefaultClientEvery+maxServiceTime); err != nil {
			return err
		}
		if events, _ := p.collector.defaultClientSince(started); Measure(events, started, time.Now()).OK > 0 {
			return nil
		}
	}
	return fmt.Errorf("the default client was not served within %s", firstResponseTimeout)
}

// StopDefaultClient stops that client until the next [Prober.ResetDefaultClient].
func (p *Prober) StopDefaultClient(ctx context.Context) error {
	return p.link.send(ctx, http.MethodDelete, wire.PathDefaultClient, struct{}{}, nil)
}

// DefaultClient returns the outages of the default client in [from, to), according to the records fetched so far.
func (p *Prober) DefaultClient(from, to time.Time) ClientOutages {
	events, known := p.collector.defaultClientSince(from.Add(-before))
	return clientOutages(events, from, to, known)
}

// defaultClientSince returns the default client's requests that were due since from, and the time up to which all
// completed requests have been fetched.
func (p *collector) defaultClientSince(from time.Time) (events []timeline.Event, known time.Time) {
	known = p.at(p.lastReturn.Load()) // first, so that no request is stored in between and counts as overdue
	return p.defaultClient.Since(from), known
}

func clientOutages(events []timeline.Event, from, to, known time.Time) ClientOutages {
	events = withOverdue(events, known)
	all := Measure(events, from, to)
	if Measure(events, from.Add(-servedWithin), from).OK == 0 || all.Total == 0 {
		return ClientOutages{}
	}
	windows := Outages(events, from, to)
	open := slices.ContainsFunc(windows, func(w Window) bool { return w.Open })
	recent := Measure(events, timeline.Later(from, to.Add(-servedWithin)), to)
	return ClientOutages{Measured: true, Windows: windows, Failed: all.Total - all.OK, Served: !open && recent.OK > 0}
}

// withOverdue adds a failure for each scheduled request that had been pending for longer than Patience at known. A
// request is recorded only when it ends, so a client that hangs would otherwise appear to have no outage yet.
func withOverdue(events []timeline.Event, known time.Time) []timeline.Event {
	const every = wire.DefaultClientEvery
	timeline.Sort(events)
	var overdue []timeline.Event
	for i, e := range events {
		limit := known.Add(-Patience)
		if i+1 < len(events) {
			limit = timeline.Earlier(limit, events[i+1].At.Add(-every/2))
		}
		for due := e.At.Add(every); due.Before(limit); due = due.Add(every) {
			overdue = append(overdue, timeline.Event{
				At: due, Kind: timeline.Operation, Subject: string(history.Read), Detail: "timeout: " + NoResponse,
			})
		}
	}
	return append(events, overdue...)
}
