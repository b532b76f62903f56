package vaultcopy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

// stableEntries returns the entries that are equal in two readings of a Vault. An entry that changed between them may
// or may not be in a snapshot taken in the meantime.
func stableEntries(before, after *inventory) *inventory {
	both := &inventory{has: map[part]map[string]string{}, unread: map[part]error{}, denied: before.denied}
	maps.Copy(both.unread, before.unread)
	maps.Copy(both.unread, after.unread)
	for p, had := range before.has {
		if both.unread[p] != nil {
			continue
		}
		both.has[p] = map[string]string{}
		for name, value := range had {
			if now, there := after.has[p][name]; there && now == value {
				both.has[p][name] = value
			}
		}
	}
	return both
}

// difference is an entry that is missing or different in a copy.
type difference struct {
	part part
	name string
	what string // empty if the entry is missing
}

// compare finds the entries that are missing or different in a copy. Additional entries are ignored, because a new
// version may add its own policies and mounts. Parts that could not be read from the original are skipped: the copy
// has the same policies and as many leases, so it would fail in the same way.
func compare(original, copied *inventory) []difference {
	var found []difference
	for _, p := range order {
		if original.unread[p] != nil {
			continue
		}
		if err := copied.unread[p]; err != nil {
			found = append(found, difference{part: p, what: "cannot read them from the copy: " + errortext.Why(err)})
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(original.has[p])) {
			want := original.has[p][name]
			got, there := copied.has[p][name]
			switch {
			case !there:
				found = append(found, difference{part: p, name: name})
			case got != want:
				if what := changes(want, got); what != "" {
					found = append(found, difference{p, name, what})
				}
			}
		}
	}
	return found
}

// changes describes the fields of a value that were lost or changed; empty if none were.
func changes(from, to string) string {
	var before, after any
	if json.Unmarshal([]byte(from), &before) != nil || json.Unmarshal([]byte(to), &after) != nil {
		return fmt.Sprintf("changed from %s to %s", from, to)
	}
	return strings.Join(losses("", before, after), ", ")
}

// losses compares two JSON values. Fields and list entries that only after has are not losses: a new version adds
// its own settings to built-in mounts.
func losses(path string, before, after any) []string {
	switch before := before.(type) {
	case nil:
		return nil
	case map[string]any:
		if after, ok := after.(map[string]any); ok || len(before) == 0 {
			var all []string
			for _, name := range slices.Sorted(maps.Keys(before)) {
				all = append(all, losses(strings.TrimPrefix(path+"."+name, "."), before[name], after[name])...)
			}
			return all
		}
	case []any:
		entries, _ := after.([]any)
		lost := func(want any) bool {
			return !slices.ContainsFunc(entries, func(got any) bool { return len(losses("", want, got)) == 0 })
		}
		if !slices.ContainsFunc(before, lost) {
			return nil
		}
	default:
		if before == after {
			return nil
		}
	}
	return []string{strings.TrimSpace(fmt.Sprintf("%s changed from %s to %s", path, canonical(before), canonical(after)))}
}

// anonymous are the parts whose names must not be reported, because a token accessor or lease ID allows revocation.
var anonymous = []part{partTokens, partLeases}

// describeDifferences converts differences to hits. Those in anonymous parts are only counted.
func describeDifferences(all []difference) []Hit {
	var hits []Hit
	missing := map[part]int{}
	for _, d := range all {
		switch {
		case d.name == "":
			hits = append(hits, Hit{Where: d.part.label(), What: d.what})
		case slices.Contains(anonymous, d.part):
			missing[d.part]++
		default:
			what := cmp.Or(d.what, "missing from the copy")
			hits = append(hits, Hit{Where: fmt.Sprintf("%s: %q", d.part.label(), d.name), What: what})
		}
	}
	for _, p := range anonymous {
		if missing[p] > 0 {
			hits = append(hits, Hit{Where: string(p), What: fmt.Sprintf("%d that are still valid are missing from the copy", missing[p])})
		}
	}
	return hits
}
