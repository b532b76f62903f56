package vaulttest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
)

// servedValue is a secret value that the responses for one of an application's paths contain.
type servedValue struct {
	*secretValue
	urlPath string
	// evident means that the match is no coincidence, even if the application does not follow a rotation.
	evident bool
	// follows means that the application served the rotated value before the faults.
	follows bool
}

func (s *servedValue) String() string { return fmt.Sprintf("%s at %s", s.secretValue, s.urlPath) }

func (a *App) forms(text string) []string {
	forms := slices.Concat(reversibleForms(text), digestForms(text))
	if a.Encode != nil {
		forms = append(forms, a.Encode(text))
	}
	return forms
}

// shows reports whether a response contains a value in any known form.
func (a *App) shows(body, text string) bool {
	body = decoded(body)
	return slices.ContainsFunc(a.forms(text), func(form string) bool { return containsForm(body, form) })
}

// versionIn returns the index of the latest version of a value that a response contains, or -1.
func (a *App) versionIn(body string, value *secretValue) int {
	for index, version := range slices.Backward(value.versions) {
		if a.shows(body, version.text) {
			return index
		}
	}
	return -1
}

// detectValues returns the values that every response for a path contains.
func (a *App) detectValues(responses []replica) (served []*servedValue) {
	for _, path := range a.Paths {
		for _, value := range a.secrets.values {
			lacks := func(r replica) bool { return !a.shows(r.bodies[path], value.original()) }
			if len(responses) > 0 && !slices.ContainsFunc(responses, lacks) {
				evident := a.isEvident(responses[0].bodies[path], value)
				served = append(served, &servedValue{secretValue: value, urlPath: path, evident: evident})
			}
		}
	}
	return served
}

// isEvident reports whether a value in a response is long, is the whole response, or comes with its name.
func (a *App) isEvident(body string, value *secretValue) bool {
	name := value.path[strings.LastIndex(value.path, "/")+1:]
	if a.Encode != nil || containsForm(body, value.key) || containsForm(body, name) {
		return true
	}
	return slices.ContainsFunc(a.forms(value.original()), func(form string) bool {
		return strings.Trim(body, "\"= \r\n") == form || len(form) >= distinctive && containsForm(decoded(body), form)
	})
}

// wrongValue describes what is wrong with a successful response at a time, or returns "". It never quotes the response.
//
// An earlier version is wrong only once the application has had the time to replace it, because each of its processes
// may have its own cache.
func (a *App) wrongValue(path, body string, at time.Time) string {
	for _, s := range a.served {
		if s.urlPath != path {
			continue
		}
		index := a.versionIn(body, s.secretValue)
		switch {
		case index < 0 && strings.TrimSpace(body) == "":
			return fmt.Sprintf("%s returned an empty response instead of %s", path, s.secretValue)
		case index < 0:
			return fmt.Sprintf("%s returned %d bytes without the value of %s", path, len(body), s.secretValue)
		case s.follows && index < len(s.versions)-1 && at.Sub(s.versions[index+1].since) > a.refreshLimit():
			return fmt.Sprintf("%s returned an earlier value of %s", path, s.secretValue)
		}
	}
	return ""
}

// stopCheckingValues is for secrets that another client has changed, so that the right values are unknown. Without
// paths, any secret may have changed.
func (a *App) stopCheckingValues(paths ...string) (stopped bool) {
	changed := func(s *servedValue) bool { return len(paths) == 0 || sets.New(paths...).HasAny(s.paths...) }
	if !slices.ContainsFunc(a.served, changed) {
		return false
	}
	a.served = nil
	a.note("values were not checked to the end, because another client changed a secret")
	return true
}

// wrongResponses records the successful responses with a wrong value. Its zero value is empty.
type wrongResponses struct {
	mu          sync.Mutex
	count       int
	first, last time.Time
	problem     string // of the first
	persists    bool   // the latest response was wrong
}

// add records a response. problem is empty for a correct one.
func (w *wrongResponses) add(at time.Time, problem string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.persists = problem != ""
	if problem == "" {
		return
	}
	if w.count == 0 {
		w.first, w.problem = at, problem
	}
	w.count++
	w.last = at
}

// take describes the responses with times relative to start, and forgets them. detail is empty if there were none.
func (w *wrongResponses) take(start time.Time) (detail string, persists bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.count > 0 {
		detail = fmt.Sprintf("%s to %s: %d responses had status 2xx and a wrong value; %s",
			elapsed(start, w.first), elapsed(start, w.last), w.count, w.problem)
	}
	persists = w.persists
	w.count, w.persists = 0, false
	return detail, persists
}

func elapsed(start, at time.Time) time.Duration { return at.Sub(start).Round(100 * time.Millisecond) }
