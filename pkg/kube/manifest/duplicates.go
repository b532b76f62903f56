package manifest

import (
	"cmp"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Duplicate is a key or an object that replaces an earlier one with other content.
type Duplicate struct {
	// Object and Line locate the definition that takes effect.
	Object Object
	Line   int
	// Message is one sentence that locates the earlier definition and includes the fix.
	Message string
}

// Duplicates returns the repeated keys and objects. Charts do render them, and the last one takes effect, so they are
// not errors. An object without a namespace counts as being in the given one.
func (s *Set) Duplicates(namespace string) []Duplicate {
	type identity struct {
		kind            schema.GroupKind
		namespace, name string
	}
	var all []Duplicate
	seen := map[identity]Object{}
	for _, o := range slices.Concat(s.Values, s.Objects) {
		id := identity{o.GroupVersionKind().GroupKind(), cmp.Or(o.GetNamespace(), namespace), o.GetName()}
		if ClusterScoped(o.GetKind()) {
			id.namespace = ""
		}
		earlier, found := seen[id]
		// A GitOps repository has a directory for each cluster, and uses the same names in each.
		isGitOps := strings.HasSuffix(id.kind.Group, ".toolkit.fluxcd.io") || id.kind.Group == "argoproj.io"
		otherCluster := isGitOps && filepath.Dir(earlier.File) != filepath.Dir(o.File)
		if found && id.name != "" && !otherCluster && !reflect.DeepEqual(earlier.Object, o.Object) {
			all = append(all, Duplicate{o, o.Line, fmt.Sprintf("%s is defined twice, so the one at %s is ignored: remove or rename one of them", o, earlier.Position())})
		}
		seen[id] = o
		if o.source == nil {
			continue
		}
		for _, key := range o.source.repeated {
			all = append(all, Duplicate{o, key.line, fmt.Sprintf("%s has the key %.60q twice, so the one on line %d is ignored: remove one of them", o, bounded.Redact(key.name), key.earlier)})
		}
	}
	return all
}

// repeatedKey is a key that a mapping already has with another value.
type repeatedKey struct {
	name          string
	line, earlier int
}

// repeatedKeys returns the repeated keys of a mapping, without those of its values.
func repeatedKeys(mapping *yaml.Node) (repeated []repeatedKey) {
	seen := make(map[string][]*yaml.Node, len(mapping.Content)/2)
	for pair := range slices.Chunk(mapping.Content, 2) {
		key := resolved(pair[0])
		if key.Kind != yaml.ScalarNode || key.Tag == "!!merge" {
			continue
		}
		if earlier := seen[key.Value]; earlier != nil && !equal(earlier[1], pair[1]) {
			repeated = append(repeated, repeatedKey{key.Value, pair[0].Line, earlier[0].Line})
		}
		seen[key.Value] = pair
	}
	return repeated
}

// equal reports whether two values are written the same way. It does not expand aliases.
func equal(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.Value == b.Value && a.Alias == b.Alias && a.ShortTag() == b.ShortTag() && slices.EqualFunc(a.Content, b.Content, equal)
}

// checkConcatenated rejects an object or a list that repeats a top-level key. That is the result of joining two
// documents without a separator, and the first one would be lost.
func (p *parser) checkConcatenated(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return nil
	}
	if repeated := repeatedKeys(n); len(repeated) > 0 {
		key := repeated[0]
		return p.errorAt(key.line, "the top-level key %.60q is repeated from line %d: put a --- line between two documents, or remove one of the keys", bounded.Redact(key.name), key.earlier)
	}
	return nil
}
