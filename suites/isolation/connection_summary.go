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
	var probePods, clauses []string
	byProbePod := map[string][]found{}
	for _, f := range all {
		if byProbePod[f.probePod] == nil {
			probePods = append(probePods, f.probePod)
		}
		byProbePod[f.probePod] = append(byProbePod[f.probePod], f)
	}
	from := map[string][]string{} // probe pods, by the destinations that they reached
	for _, probePod := range probePods {
		to := places(byProbePod[probePod])
		if from[to] == nil {
			clauses = append(clauses, to)
		}
		from[to] = append(from[to], probePod)
	}
	for i, to := range clauses {
		clauses[i] = "from " + enumerate(from[to]) + " to " + to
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
	var groups []string
	ports := map[string][]string{} // by the pods that have them
	for _, port := range slices.Sorted(maps.Keys(pods)) {
		of := "of " + enumerate(pods[port])
		if ports[of] == nil {
			groups = append(groups, of)
		}
		ports[of] = append(ports[of], port)
	}
	var words []string
	for _, of := range groups {
		word := "port "
		if len(ports[of]) > 1 {
			word = "ports "
		}
		words = append(words, word+enumerate(ports[of])+" "+of)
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
