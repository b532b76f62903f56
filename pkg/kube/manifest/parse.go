package manifest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// maxEntries limits the lines and list items of the input. An entry takes two bytes in a file and hundreds in memory,
// so a size limit is not enough.
const maxEntries = 2_000_000

// entryStarts are the texts that can start an entry. YAML also breaks lines at U+0085, U+2028 and U+2029.
var entryStarts = []string{"\n", ",", "[", "{", "- ", "? ", "\u0085", "\u2028", "\u2029"}

// parser holds the limits that all files of one input share, and the file that is being read.
type parser struct {
	entries, aliased int
	name             string
	size             int
	lines            []string
	repeated         []repeatedKey // of the object that is being read
}

// noObjects is the error for a file without any Kubernetes object, which a directory may contain.
type noObjects struct {
	error
	empty bool
	// values is the only document of a file that may be a values file.
	values *yaml.Node
}

func (p *parser) errorAt(line int, format string, args ...any) error {
	message := bounded.Sentence(errors.New(bounded.Redact(fmt.Sprintf(format, args...))))
	return errors.New(bounded.Printable(fmt.Sprintf("%s:%d: %s", p.name, line, message)))
}

func (p *parser) parse(name string, data []byte) ([]Object, error) {
	if bytes.HasPrefix(data, []byte{0x1f, 0x8b}) {
		return nil, fmt.Errorf("%s is a compressed archive, such as a packaged Helm chart: pass the output of helm template", name)
	}
	text, err := bounded.Text(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for _, start := range entryStarts {
		p.entries += strings.Count(text, start)
	}
	if p.entries > maxEntries {
		return nil, fmt.Errorf("%s: the input is %w: the limit is %d lines and list items in total; render only the Vault release", name, bounded.ErrTooLarge, maxEntries)
	}
	p.name, p.size, p.lines = name, len(data), strings.Split(text, "\n")
	var objects []Object
	// invalid is the error of the first bad document, and unrelated explains a file in which no document is an object.
	var invalid, unrelated error
	var values *yaml.Node
	isManifest := false
	for document, err := range documents(text) {
		if err != nil {
			return nil, cmp.Or(p.otherOutput(), p.syntaxError(err))
		}
		if isEmpty(document) || isPullNotice(document) {
			if unrelated == nil && document.Kind == yaml.MappingNode && isEmpty(document) {
				values = document // {} selects a chart's defaults, whereas a failed command prints nothing
			}
			continue
		}
		values = nil
		isManifest = isManifest || looksLikeObject(document)
		if !isManifest && unrelated == nil {
			unrelated = p.notManifest(document)
			if errors.Is(unrelated, errValues) {
				values = document
			}
		}
		if invalid == nil {
			objects, invalid = p.appendObjects(objects, document, "", "")
		}
	}
	switch {
	case !isManifest && unrelated != nil:
		if other := p.otherOutput(); other != nil {
			return nil, noObjects{error: other}
		}
		return nil, noObjects{error: unrelated, values: values}
	case invalid != nil:
		return nil, cmp.Or(p.otherOutput(), invalid)
	case len(objects) == 0:
		return nil, noObjects{error: fmt.Errorf("%s is empty: check that the command that renders the manifests succeeded", name), empty: true, values: values}
	}
	return objects, nil
}

// documents yields one document at a time, because their nodes take a hundred times the memory of their text.
func documents(text string) iter.Seq2[*yaml.Node, error] {
	return func(yield func(*yaml.Node, error) bool) {
		if roots, ok := jsonDocuments(text); ok {
			for i, root := range roots {
				roots[i] = nil
				if !yield(root, nil) {
					return
				}
			}
			return
		}
		for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
			var document yaml.Node
			switch err := decoder.Decode(&document); {
			case errors.Is(err, io.EOF):
				return
			case err != nil:
				yield(nil, err)
				return
			case len(document.Content) > 0 && !yield(document.Content[0], nil):
				return
			}
		}
	}
}

// isEmpty reports whether a document or a list item is null, {} or [], as a template that is turned off leaves it.
func isEmpty(n *yaml.Node) bool {
	return n.ShortTag() == "!!null" || (n.Kind == yaml.MappingNode || n.Kind == yaml.SequenceNode) && len(n.Content) == 0
}

var (
	parserMessage = regexp.MustCompile(`(?s)^yaml: (?:line (\d+): )?(.*)`)
	// templateAction matches Go template syntax where YAML expects a key or a value. Strings may contain templates,
	// as those of alert rules do.
	templateAction = regexp.MustCompile(`^\{\{|^\s*(- +)?[\w./-]+: +\{\{|\{\{-? *(include |\.Values\.|\.Release\.)`)
)

const renderFirst = "this is a template that has not been rendered: pass the output of helm template"

func (p *parser) syntaxError(err error) error {
	line, problem := 1, err.Error()
	if m := parserMessage.FindStringSubmatch(problem); m != nil {
		number, _ := strconv.Atoi(m[1])
		line, problem = min(max(number, 1), len(p.lines)), m[2]
	}
	// The parser reports the failing line, the one before it, or the start of the enclosing block.
	for i := max(0, line-2); i < min(line+1, len(p.lines)); i++ {
		if templateAction.MatchString(p.lines[i]) || strings.HasPrefix(strings.TrimSpace(p.lines[i]), "{{") {
			return p.errorAt(i+1, renderFirst)
		}
	}
	if i := slices.IndexFunc(p.lines, func(l string) bool { return strings.HasPrefix(l, "{{") }); i >= 0 {
		return p.errorAt(i+1, renderFirst)
	}
	for i := max(0, line-2); i < min(line+1, len(p.lines)); i++ {
		if mistake := bounded.MistakeIn(p.lines[i]); mistake != "" {
			return p.errorAt(i+1, "invalid YAML: %s", mistake)
		}
	}
	return p.errorAt(line, "invalid YAML or JSON (%s): check the indentation, quotes and brackets at or after this line", bounded.WithoutYAMLValues(errors.New(problem)))
}

func resolved(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

// child returns the value of a field of a mapping; nil if there is none.
func child(n *yaml.Node, name string) *yaml.Node {
	n = resolved(n)
	if n.Kind == yaml.MappingNode {
		for i := len(n.Content) - 2; i >= 0; i -= 2 { // the last of two equal keys takes effect
			if resolved(n.Content[i]).Value == name {
				return n.Content[i+1]
			}
		}
	}
	return nil
}

// field returns the text of a scalar field; empty if there is none.
func field(n *yaml.Node, name string) string {
	if value := child(n, name); value != nil && resolved(value).ShortTag() != "!!null" {
		return resolved(value).Value
	}
	return ""
}

func looksLikeObject(n *yaml.Node) bool {
	if n.Kind == yaml.SequenceNode {
		return slices.ContainsFunc(n.Content, looksLikeObject)
	}
	metadata := child(n, "metadata")
	return field(n, "kind") != "" && field(n, "apiVersion") != "" || metadata != nil && field(n, "kind")+field(n, "apiVersion") != ""
}

// isPullNotice recognizes what Helm prints before the manifests of a chart from an OCI registry.
func isPullNotice(n *yaml.Node) bool { return field(n, "Pulled") != "" && !looksLikeObject(n) }

var errSchema = errors.New("is a JSON schema: pass manifests or Helm values instead")

func (p *parser) notManifest(first *yaml.Node) error {
	switch {
	case slices.ContainsFunc(p.lines, templateAction.MatchString) && len(first.Content) > 0 && first.Content[0].Kind == yaml.MappingNode:
		return p.errorAt(first.Line, renderFirst)
	case field(first, "manifest") != "" && child(first, "info") != nil: // with --output json or yaml
		return p.errorAt(first.Line, helmRelease)
	case field(first, "apiVersion") != "" && field(first, "version") != "":
		return fmt.Errorf("%s describes a Helm chart that has not been rendered: pass the output of helm template", p.name)
	case child(first, "properties") != nil && (field(first, "type") == "object" || field(first, "$schema") != ""):
		return fmt.Errorf("%s %w", p.name, errSchema)
	case first.Kind == yaml.MappingNode:
		return fmt.Errorf("%s %w", p.name, errValues)
	}
	return fmt.Errorf("%s contains no Kubernetes object: pass rendered YAML or JSON manifests, such as the output of helm template", p.name)
}

// appendObjects appends the object of a document, or the items of a list. The API server omits apiVersion and kind
// from the items of a typed list, so they are passed down.
func (p *parser) appendObjects(objects []Object, n *yaml.Node, apiVersion, kind string) ([]Object, error) {
	if err := p.checkConcatenated(n); err != nil || isEmpty(n) {
		return objects, err
	}
	if items := child(n, "items"); items != nil && n.Kind == yaml.MappingNode {
		switch itemKind, isList := strings.CutSuffix(field(n, "kind"), "List"); {
		case isList:
			return p.appendObjects(objects, items, field(n, "apiVersion"), itemKind)
		case looksLikeObject(resolved(items)): // kubectl applies the items, and Helm and Kustomize may not
			return nil, p.errorAt(items.Line, "the object has other objects in items, but its kind is not List: change the kind, or make each item a document")
		}
	}
	if n.Kind == yaml.SequenceNode {
		for i, item := range n.Content {
			var err error
			if objects, err = p.appendObjects(objects, item, apiVersion, kind); err != nil {
				return nil, err
			}
			if n.Anchor == "" {
				n.Content[i] = &yaml.Node{} // frees the item, because one list can be the entire input
			}
		}
		return objects, nil
	}
	p.repeated = nil
	value, err := p.value(n, 0, false)
	if err != nil {
		return nil, err
	}
	fields, ok := value.(map[string]any)
	if !ok {
		return nil, p.errorAt(n.Line, "this is not a Kubernetes object: remove it, or add apiVersion, kind and metadata")
	}
	if kind != "" && fields["kind"] == nil && fields["apiVersion"] == nil {
		fields["apiVersion"], fields["kind"] = apiVersion, kind
	}
	object := Object{Unstructured: &unstructured.Unstructured{Object: fields}, File: p.name, Line: n.Line, Template: p.template(n.Line)}
	object.source = &source{content: contentOf(n), repeated: p.repeated}
	if err := cmp.Or(p.checkTrailer(object), p.validate(object)); err != nil {
		return nil, err
	}
	return append(objects, object), nil
}

// template returns the file in the "# Source:" comment above a line.
func (p *parser) template(line int) string {
	for i := min(line, len(p.lines)) - 2; i >= 0; i-- {
		if source, ok := strings.CutPrefix(p.lines[i], "# Source: "); ok {
			return strings.Clone(source) // does not keep the entire text in memory
		}
		if text := strings.TrimSpace(p.lines[i]); text != "" && text[0] != '#' || line-i > 20 {
			break
		}
	}
	return ""
}
