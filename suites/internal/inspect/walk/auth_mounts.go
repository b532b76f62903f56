package walk

import (
	"maps"
	"slices"

	"github.com/hashicorp/vault/api"
)

// MountsOfType returns the sorted paths, such as auth/aws/, of the auth mounts that have one of the types.
func MountsOfType(mounts map[string]*api.AuthMount, types ...string) (paths []string) {
	for _, path := range slices.Sorted(maps.Keys(mounts)) {
		if slices.Contains(types, mounts[path].Type) {
			paths = append(paths, "auth/"+path)
		}
	}
	return paths
}
