package behavior

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// recorder selects probes from the contents of the copy on the current version, and runs them there.
type recorder struct {
	*session
	probes   []recordedProbe
	omitted  []Omission
	failed   groups // of the requests that read the contents
	replaced groups // of the parts of roles that a probe replaces
	coverage map[string]coverage

	checklist checklist
	// scope is what new probes test.
	scope scope
	// postponed are the steps that run at the end of the current section.
	postponed []func()

	// The current section began at started, and may take limit. interrupted means that it needed more.
	started     time.Time
	limit       time.Duration
	interrupted bool
}

// coverage counts the objects of one kind.
type coverage struct{ sampled, found int }

// late reports whether the current section has to end.
func (r *recorder) late() bool {
	r.interrupted = time.Since(r.started) > r.limit
	if r.interrupted {
		r.skip(r.timeLimitReached())
	}
	return r.interrupted || r.err != nil
}

func (r *recorder) timeLimitReached() string {
	return fmt.Sprintf("the time limit of %s was reached", r.limit)
}

// halfTime reports whether a search for candidates has to end, to leave time for their probes.
func (r *recorder) halfTime() bool { return time.Since(r.started) > r.limit/2 || r.err != nil }

func (r *recorder) record(p probe) {
	if !r.late() {
		r.probes = append(r.probes, recordedProbe{p, r.scope, r.run(p)})
	}
}

func (r *recorder) omit(what, why string) {
	r.omitted = append(r.omitted, Omission{What: what, Why: why})
}

// skip records the reason for the current mount and role, in case that no probe compares them.
func (r *recorder) skip(why string) { r.checklist.explain(r.scope, why) }

// readable reports whether Vault has returned an object that the current role needs.
func (r *recorder) readable(object string, got response) bool {
	if !got.worked() {
		r.skip("the " + object + " cannot be read: the current version " + got.outcome())
	}
	return got.worked()
}

func (r *recorder) cover(noun string, sampled, found int) {
	c := r.coverage[noun]
	r.coverage[noun] = coverage{c.sampled + sampled, c.found + found}
}

// Unsampled is the [Omission] of the objects that are not in a sample.
const Unsampled = "probes for all objects"

func (r *recorder) omissions() []Omission {
	all := r.omitted
	for _, g := range r.failed {
		all = append(all, Omission{What: "probes for the objects in " + g.String(), Why: g.text})
	}
	for _, g := range r.replaced {
		all = append(all, Omission{What: g.String(), Why: g.text})
	}
	var samples []string
	for _, noun := range slices.Sorted(maps.Keys(r.coverage)) {
		if c := r.coverage[noun]; c.sampled < c.found {
			samples = append(samples, fmt.Sprintf("%d of %d %s", c.sampled, c.found, noun))
		}
	}
	if len(samples) > 0 {
		all = append(all, Omission{What: Unsampled, Why: "the sample has " + english.List(samples)})
	}
	return all
}

// inspect sends a request that reads the contents of the copy. A failure other than 404 is listed as an omission.
func (r *recorder) inspect(request request) response {
	got := r.send(request)
	if !got.worked() && got.code != http.StatusNotFound {
		r.failed.add(groupKey{text: "the current version " + got.outcome()}, request.String())
		r.skip("the current version " + got.outcome())
	}
	return got
}

func (r *recorder) list(path string) []string {
	return dataOf[struct{ Keys []string }](r.inspect(request{method: methodList, path: path})).Keys
}

// sampleOf returns at most limit of the names, and records the coverage.
func (r *recorder) sampleOf(noun string, names []string, limit int) []string {
	chosen := sample(names, limit, func(name string) string { return punctuation(name) })
	r.cover(noun, len(chosen), len(names))
	return chosen
}

// maxMounts limits the secrets engines, and the auth methods, that receive requests.
const maxMounts = 30

type mount struct {
	Type, Accessor string
	Options        map[string]string
}

// mounts are secrets engines or auth methods by path, such as "kv/".
type mounts map[string]mount

// of returns the auth method of a path such as auth/userpass/login/app.
func (all mounts) of(path string) string {
	for mount := range all {
		if strings.HasPrefix(path, "auth/"+mount) {
			return mount
		}
	}
	return ""
}

// recordMounts records a sample of the mounts whose type has an entry in recorders. prefix precedes their paths in
// the API.
func (r *recorder) recordMounts(noun, prefix string, all mounts, recorders map[string]func(path string)) {
	builtIn := []string{"system", "identity", "cubbyhole", "token", "agent_registry"}
	var supported []string
	for _, path := range slices.Sorted(maps.Keys(all)) {
		switch kind := all[path].Type; {
		case recorders[kind] != nil:
			supported = append(supported, path)
			r.checklist.mounts[prefix+path] = notSampled
		case !slices.Contains(builtIn, kind):
			r.checklist.mounts[prefix+path] = "a probe of the type " + kind + " requires another system or a client's credential"
		}
	}
	chosen := sample(supported, maxMounts, func(path string) string { return all[path].Type + all[path].Options["version"] })
	r.cover(noun, len(chosen), len(supported))
	for _, path := range chosen {
		r.within(scope{mount: prefix + path}, func() {
			r.skip(nothingToProbe)
			if !r.late() {
				recorders[all[path].Type](path)
			}
		})
	}
}

// seed makes every rehearsal of the same data select the same sample.
const seed = "vaultproof"

// sample returns at most limit of the names. It takes them from each class in turn, the smallest class first, because
// a change of behavior often affects only the few objects that differ from the others.
func sample(names []string, limit int, classOf func(name string) string) []string {
	type ranked struct {
		name, class string
		hash        [sha256.Size]byte
		turn        int
	}
	all := make([]ranked, len(names))
	for i, name := range names {
		all[i] = ranked{name: name, class: classOf(name), hash: sha256.Sum256([]byte(seed + name))}
	}
	slices.SortFunc(all, func(a, b ranked) int { return bytes.Compare(a.hash[:], b.hash[:]) })
	sizes := map[string]int{}
	for i := range all {
		all[i].turn = sizes[all[i].class]
		sizes[all[i].class]++
	}
	slices.SortStableFunc(all, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(a.turn, b.turn), cmp.Compare(sizes[a.class], sizes[b.class]))
	})
	var chosen []string
	for _, r := range all[:min(limit, len(all))] {
		chosen = append(chosen, r.name)
	}
	return chosen
}

// punctuation classifies texts by the characters other than lowercase letters and digits that occur in them.
func punctuation(texts ...string) string {
	var found []rune
	for _, c := range strings.Join(texts, "") {
		switch {
		case c > unicode.MaxASCII:
			found = append(found, unicode.ReplacementChar)
		case unicode.IsUpper(c):
			found = append(found, 'A')
		case !unicode.IsLower(c) && !unicode.IsDigit(c):
			found = append(found, c)
		}
	}
	slices.Sort(found)
	return string(slices.Compact(found))
}
