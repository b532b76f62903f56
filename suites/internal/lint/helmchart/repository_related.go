package helmchart

import (
	"context"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// addRelatedFiles completes each command with the files of its Vault's other objects, such as a Certificate in another
// directory.
func (s *search) addRelatedFiles(ctx context.Context) {
	if s.opts.Related == nil {
		return
	}
	candidates := slices.Clone(s.found)
	for i, c := range candidates[:min(len(candidates), maxCommands)] {
		if c.set == nil && c.opts.Chart != unknownChart {
			c.set, _ = Read(ctx, nil, c.opts, c.paths...) // a local chart; the list has its problem already
		}
		if c.set == nil {
			continue
		}
		c.set.Elsewhere = s.objectsOutside(c.set)
		related, paths := s.opts.Related(c.set, c.opts.Namespace), slices.Clone(c.paths)
		for _, o := range related {
			// Environments share names and namespaces, so only the paths tell their objects apart.
			ofOther := slices.ContainsFunc(candidates, func(other installation) bool { return other.affinity(o) > c.affinity(o) })
			replaced := slices.ContainsFunc(related, func(other manifest.Object) bool {
				return other.String() == o.String() && c.affinity(other) > c.affinity(o)
			})
			if !ofOther && !replaced && !slices.Contains(paths, o.File) {
				paths = append(paths, o.File)
			}
		}
		if len(paths) == len(c.paths) {
			continue
		}
		set, err := Read(ctx, nil, c.opts, paths...)
		if requireVault(set, err, c.opts.Namespace) == nil { // a file may also have another release
			s.found[i].paths = paths
		}
	}
}

// commonWords occur in the paths of any environment.
var commonWords = append([]string{"values", "yaml", "yml"}, productCharts...)

// affinity counts the words that the path of an object's file shares with the paths of the installation.
func (c installation) affinity(o manifest.Object) (shared int) {
	isSeparator := func(r rune) bool { return strings.ContainsRune(`/\._-`, r) }
	words := strings.FieldsFunc(strings.Join(c.paths, "/"), isSeparator)
	for word := range strings.FieldsFuncSeq(o.File, isSeparator) {
		if slices.Contains(words, word) && !slices.Contains(commonWords, word) {
			shared++
		}
	}
	return shared
}
