package behavior

import (
	"maps"
	"slices"
	"strings"
)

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
