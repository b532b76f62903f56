package tenancy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// pathsOf returns the paths on which a Vault policy grants capabilities, in order. It omits denied paths.
func pathsOf(policy string) ([]string, error) {
	rules, err := vaulthcl.ParsePolicy(policy)
	if err != nil {
		return nil, fmt.Errorf("parsing a policy: %w", err)
	}
	var paths []string
	for _, r := range rules {
		if !slices.Contains(r.Capabilities, "deny") {
			paths = append(paths, reach(r)...)
		}
	}
	return paths, nil
}

// leasePaths are the paths that operate on any lease by its ID, regardless of the owner.
var leasePaths = []string{"sys/leases/renew", "sys/leases/revoke", "sys/leases/lookup"}

// reach returns the paths that a rule covers. A lease path expands to one path per allowed lease ID, or to a glob if
// all are allowed.
func reach(r vaulthcl.Rule) []string {
	if !slices.Contains(leasePaths, r.Path) {
		return []string{r.Path}
	}
	ids := r.AllowedParameters["lease_id"]
	if len(ids) == 0 {
		return []string{r.Path + "/*"}
	}
	var paths []string
	for _, id := range ids {
		paths = append(paths, fmt.Sprintf("%s/%v", r.Path, id))
	}
	return paths
}

// selfPaths are the paths on which any token operates only on itself.
var selfPaths = []string{
	"auth/token/lookup-self", "auth/token/renew-self", "auth/token/revoke-self", "sys/capabilities-self",
	"sys/wrapping/wrap", "sys/wrapping/lookup", "sys/wrapping/unwrap",
}

// shared returns the pairs of paths, one from each policy, that some request would match both of.
func shared(a, b []string) []string {
	var pairs []string
	for _, one := range a {
		for _, other := range b {
			if slices.Contains(selfPaths, one) && one == other || !overlap(one, other) {
				continue
			}
			pairs = append(pairs, one+" and "+other)
		}
	}
	return pairs
}

// overlap reports whether some request matches both policy paths. In a policy path, + matches one segment and a
// trailing * matches anything. An identity template ({{…}}) may match anything within its segment.
func overlap(a, b string) bool {
	one, openOne := strings.CutSuffix(a, "*")
	other, openOther := strings.CutSuffix(b, "*")
	return segmentsOverlap(strings.Split(one, "/"), strings.Split(other, "/"), openOne, openOther)
}

// segmentsOverlap compares two paths segment by segment. In an open path, the last segment is a prefix.
func segmentsOverlap(a, b []string, openA, openB bool) bool {
	lastA, lastB := len(a) == 1, len(b) == 1
	switch {
	case lastA && openA && lastB && openB:
		return wild(a[0]) || wild(b[0]) || strings.HasPrefix(a[0], b[0]) || strings.HasPrefix(b[0], a[0])
	case lastA && openA:
		return wild(a[0]) || wild(b[0]) || strings.HasPrefix(b[0], a[0])
	case lastB && openB:
		return wild(a[0]) || wild(b[0]) || strings.HasPrefix(a[0], b[0])
	case !wild(a[0]) && !wild(b[0]) && a[0] != b[0]:
		return false
	case lastA || lastB:
		return lastA && lastB
	}
	return segmentsOverlap(a[1:], b[1:], openA, openB)
}

// wild reports whether a segment can match anything.
func wild(segment string) bool { return segment == "+" || strings.Contains(segment, "{{") }
