package failedrequests

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// failure is how a request fails. The empty failure lets it succeed.
type failure string

const (
	timeout     failure = "a timeout"
	forbidden   failure = "403"
	serverError failure = "500"
)

var failures = []failure{timeout, forbidden, serverError}

// request identifies one request by its content, because concurrent requests have no fixed order.
type request struct {
	name string
	// repeat is the number of earlier requests with the same name.
	repeat int
}

// injection fails one request.
type injection struct {
	request
	failure failure
	// persistent also fails all later requests with the same name, so that a retry does not succeed.
	persistent bool
}

func (i injection) String() string {
	text := fmt.Sprintf("%s for request %d of %s", i.failure, i.repeat+1, i.name)
	if i.persistent {
		text += ", and for all later ones"
	}
	return text
}

// injector records the requests to all fakes, and decides which of them fail.
type injector struct {
	mu        sync.Mutex
	injection injection
	counts    map[string]int
}

// arm discards the recorded requests and sets the injection.
func (in *injector) arm(i injection) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.injection, in.counts = i, map[string]int{}
}

// next records a request and returns how it must fail.
func (in *injector) next(name string) failure {
	in.mu.Lock()
	defer in.mu.Unlock()
	repeat, i := in.counts[name], in.injection
	in.counts[name]++
	if name == i.name && (repeat == i.repeat || i.persistent && repeat > i.repeat) {
		return i.failure
	}
	return ""
}

// repeated reports whether the failed request was sent again.
func (in *injector) repeated() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.counts[in.injection.name] > in.injection.repeat+1
}

// inMiddleRound reports whether at least two requests with the same name were recorded before and after this one.
func (in *injector) inMiddleRound(i injection) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return i.repeat >= 2 && i.repeat < in.counts[i.name]-2
}

// injections returns every failure of every recorded request, for at most limit requests with the same name.
func (in *injector) injections(limit int) (all []injection) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(in.counts)) {
		for repeat := range min(in.counts[name], limit) {
			for _, f := range failures {
				all = append(all, injection{request: request{name, repeat}, failure: f})
			}
		}
	}
	return all
}
