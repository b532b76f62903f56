package isolation

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// mostNamed limits the number of pods or probe pods that a message lists.
const mostNamed = 5

// summary describes many connections concisely. It groups the ports of the Vault pods, and uses one clause for probe
// pods that reached the same destinations.
func summary(all []found) string {
	var clauses []string
	byProbePod := groupBy(all, func(f found) string { return f.probePod })
	for _, same := range groupBy(byProbePod, func(g group[found]) string { return places(g.items) }) {
		clauses = append(clauses, "from "+enumerate(keysOf(same.items))+" to "+same.key)
	}
	return strings.Join(clauses, "; ")
}

// places describes the destinations that one probe pod reached.
func places(endpoints []found) string {
	pods := map[string][]string{} // by port
	var others []string
	for _, f := range endpoints {
		if _, port, err := net.SplitHostPort(f.address); err == nil && f.pod != "" {
			pods[port] = append(pods[port], f.pod)
			continue
		}
		others = append(others, fmt.Sprintf("%s (%s)", f.to, f.address))
	}
	var words []string
	podsOn := func(port string) string { return enumerate(pods[port]) }
	for _, ports := range groupBy(slices.Sorted(maps.Keys(pods)), podsOn) {
		words = append(words, english.Plural(len(ports.items), "port ", "ports ")+enumerate(ports.items)+" of "+ports.key)
	}
	return enumerate(append(words, others...))
}

// enumerate joins words as an English list, and replaces those beyond mostNamed with a count.
func enumerate(words []string) string {
	if len(words) > mostNamed {
		words = append(slices.Clone(words[:mostNamed-1]), fmt.Sprintf("%d more", len(words)-mostNamed+1))
	}
	return english.List(words)
}

// group has the items with the same key.
type group[T any] struct {
	key   string
	items []T
}

// groupBy returns the groups in the order of their first items, so that a message is the same in every run.
func groupBy[T any](items []T, key func(T) string) (groups []group[T]) {
	index := map[string]int{}
	for _, item := range items {
		k := key(item)
		if _, known := index[k]; !known {
			index[k], groups = len(groups), append(groups, group[T]{key: k})
		}
		groups[index[k]].items = append(groups[index[k]].items, item)
	}
	return groups
}

func keysOf[T any](groups []group[T]) (keys []string) {
	for _, g := range groups {
		keys = append(keys, g.key)
	}
	return keys
}

// distinct returns the keys of the items without repetitions, in the order of the items.
func distinct[T any](items []T, key func(T) string) []string { return keysOf(groupBy(items, key)) }
