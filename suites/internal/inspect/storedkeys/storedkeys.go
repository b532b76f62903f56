// Package storedkeys finds unseal keys, recovery keys and root tokens in Kubernetes objects, by value and by shape. It
// sends no request, so it works on rendered manifests as well as on the objects of a cluster. Its results never
// contain any part of a secret.
//
//	finder, err := storedkeys.NewFinder() // without needles: by shape only
//	...
//	for _, hit := range finder.Find(object) {
//		fmt.Println(hit)
//	}
package storedkeys

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
)

const (
	// maxExpansion limits what one field may decompress to, in bytes. An object has at most 1.5 MiB.
	maxExpansion = 32 << 20
	// minValueLength is shorter than any key or token in any encoding.
	minValueLength = 16
	// shortestToken excludes custom tokens such as "vault-root-token", which also occur as ordinary text.
	shortestToken = 24
)

// Searchable returns the needles that cannot occur by chance.
func Searchable(needles []leak.Needle) []leak.Needle {
	return slices.DeleteFunc(slices.Clone(needles), func(n leak.Needle) bool { return n.Kind != leak.UnsealKey && len(n.Value) < shortestToken })
}

// Hit is a secret in a field of an object, or a field that could not be searched completely.
type Hit struct {
	// Field is the location for messages, such as "key init.json" or "env VAULT_TOKEN of container app".
	Field string
	// Path is the location in the object. An item of a list is identified by its name.
	Path []string
	// Kind is empty for a needle that is neither a key nor a root token.
	Kind leak.Kind
	// Evidence is set for a secret that was found by its shape.
	Evidence leak.Evidence
	// Needle is the name of a secret that was found by its value. Partial means that only a part of it is there.
	Needle  string
	Partial bool
	// Unsearched is the reason why a part of the field was not searched.
	Unsearched string
}

// What describes the secret, such as "an unseal key".
func (h Hit) What() string {
	what := "a " + string(h.Kind)
	if h.Kind == leak.UnsealKey {
		what = "an " + string(h.Kind)
	}
	switch {
	case h.Unsearched != "":
		return "data that was not searched"
	case h.Needle != "" && h.Kind == "":
		what = "the " + h.Needle
	case h.Needle != "":
		what += " of this Vault"
	case h.Evidence == leak.InitOutput:
		return "the " + string(h.Kind) + "s from `vault operator init`"
	case h.Evidence == leak.Format:
		return "a value with the format of " + what
	}
	if h.Partial {
		return "a part of " + what
	}
	return what
}

// String returns a phrase such as "an unseal key in key vault-unseal-0".
func (h Hit) String() string { return h.What() + " in " + h.Field }

// Finder searches objects. It is safe for concurrent use.
type Finder struct {
	// FreeText searches every field like Vault's own log. That needs less context, so it suits only new values.
	FreeText bool

	scanner *leak.Scanner
	kinds   map[string]leak.Kind // of each needle
}

// NewFinder returns a finder for the values of the needles, and for all shapes.
func NewFinder(needles ...leak.Needle) (*Finder, error) {
	scanner, err := leak.NewLimited(leak.Limits{Expanded: maxExpansion, Depth: leak.DefaultLimits.Depth}, needles...)
	if err != nil {
		return nil, fmt.Errorf("creating the secret scanner: %w", err)
	}
	f := &Finder{scanner: scanner, kinds: map[string]leak.Kind{}}
	for _, n := range needles {
		f.kinds[n.Name] = n.Kind
	}
	return f, nil
}

// KnowsKeys reports whether the finder has the value of an unseal key.
func (f *Finder) KnowsKeys() bool {
	return slices.Contains(slices.Collect(maps.Values(f.kinds)), leak.UnsealKey)
}

// Find searches the annotations and labels of any object, the data of a Secret or a ConfigMap, the message of an Event,
// and the annotations, literal environment variables, commands and termination messages of a pod or a workload, also
// in a ControllerRevision and in the last applied configuration. The object may be typed or unstructured.
func (f *Finder) Find(object runtime.Object) []Hit {
	object = typed(object)
	metadata, err := meta.Accessor(object)
	if err != nil {
		return nil // a list or a status, which has no fields to search
	}
	owner := metadata.GetNamespace() + "/" + metadata.GetName()
	secret, _ := object.(*corev1.Secret)
	var hits []Hit
	for _, field := range fieldsOf(object, metadata) {
		found := f.search(owner, field)
		if secret != nil && secret.Type == helmRelease && field.name == "release" {
			found = f.withoutChartFiles(found, field)
		}
		hits = append(hits, found...)
	}
	return append(hits, f.findInLastApplied(metadata, hits)...)
}

// FindInFile searches the start of a file. It ignores what cannot be decoded, such as the rest of an archive.
func (f *Finder) FindInFile(name string, content []byte) []Hit {
	hits := f.search("", field{name: path.Base(name), label: "file " + name, path: []string{name}, value: content})
	return slices.DeleteFunc(hits, func(h Hit) bool { return h.Unsearched != "" })
}

func (f *Finder) search(owner string, field field) []Hit {
	if len(field.value) < minValueLength {
		return nil
	}
	findings, shapes := f.scanner.Recognize(owner, field.name, field.value)
	if field.message || f.FreeText {
		lines := leak.Lines{HandlesKeys: f.FreeText, Shapes: shapes}
		for line := range bytes.Lines(slices.Concat([]byte(field.name+": "), field.value)) {
			lines.Add(line)
		}
		shapes = slices.DeleteFunc(lines.Shapes, func(s leak.Shape) bool { // without a label, 32 bytes are a checksum
			return f.FreeText && !lines.Share && s.Evidence == leak.Format && s.Kind != leak.RootToken
		})
	}
	var hits []Hit
	for _, finding := range findings {
		hit := Hit{Field: field.label, Path: field.path, Kind: f.kinds[finding.Needle], Needle: finding.Needle, Partial: finding.Truncated}
		if finding.Needle == "" {
			hit.Unsearched = finding.Encoding
		}
		// A needle is found once for each encoding.
		if i := slices.IndexFunc(hits, func(h Hit) bool { return h.Needle == hit.Needle }); i >= 0 {
			hits[i].Partial = hits[i].Partial && hit.Partial
		} else {
			hits = append(hits, hit)
		}
	}
	for _, shape := range shapes {
		hits = append(hits, Hit{Field: field.label, Path: field.path, Kind: shape.Kind, Evidence: shape.Evidence})
	}
	return hits
}

// Places identifies hits by their kind and their path, for acceptances.
func Places(hits []Hit) string {
	var places []string
	for _, h := range hits {
		places = append(places, strings.TrimSpace(string(h.Kind)+" "+strings.Join(h.Path, ".")))
	}
	slices.Sort(places)
	return strings.Join(slices.Compact(places), ", ")
}
