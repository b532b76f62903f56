package manifest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/bounded"
)

// maxEntries limits the lines and list items of the input. An entry takes two bytes in a file and hundreds in memory,
// so a size limit is not enough.
const maxEntries = 2_000_000

// parser holds the limits that all files of one input share, and the file that is being read.
type parser struct {
	entries, aliased int
	name             string
	lines            []string
}

func newParser() *parser { return &parser{} }

// noObjects is the error for a file without any Kubernetes object, which a directory may contain.
type noObjects struct {
	error
	empty bool
}

func (p *parser) errorAt(line int, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", p.name, line, bounded.Sentence(errors.New(bounded.Redact(fmt.Sprintf(format, args...)))))
}

func (p *parser) parse(name string, data []byte) ([]Object, error) {
	if bytes.HasPrefix(data, []byte{0x1f, 0x8b}) {
		return nil, fmt.Errorf("%s is a compressed archive, such as a packaged Helm chart: pass the output of helm template", name)
	}
	for _, separator := range []string{"\n", ",", "[", "{", "- "} {
		p.entries += bytes.Count(data, []byte(separator))
	}
	if p.entries > maxEntries {
		return nil, fmt.Errorf("%s: the input is %w: the limit is %d lines and list items in total; render only the Vault release", name, bounded.ErrTooLarge, maxEntries)
	}
	text, err := bounded.Text(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	p.name, p.lines = name, strings.Split(text, "\n")
	documents, err := p.documents(text)
	if err != nil {
		return nil, err
	}
	if len(documents) > 0 && !slices.ContainsFunc(documents, looksLikeObject) {
		return nil, noObjects{error: p.notManifest(documents[0])}
	}
	var objects []Object
	for _, document := range documents {
		if isPullNotice(document) {
			continue
		}
		if objects, err = p.appendObjects(objects, document, "", ""); err != nil {
			return nil, err
		}
	}
	if len(objects) == 0 {
		return nil, noObjects{fmt.Errorf("%s is empty: check that the command that renders the manifests succeeded", name), true}
	}
	return objects, nil
}

// documents returns the documents that are not empty.
func (p *parser) documents(text string) ([]*yaml.Node, error) {
	if roots, ok := jsonDocuments(text); ok {
		return roots, nil
	}
	var roots []*yaml.Node
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return roots, nil
		case err != nil:
			return nil, p.syntaxError(err)
		case len(document.Content) > 0 && document.Content[0].ShortTag() != "!!null":
			roots = append(roots, document.Content[0])
		}
	}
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
	if strings.HasPrefix(problem, "unknown anchor") { // the name may be an unquoted password that starts with *
		problem = "an alias refers to an unknown anchor"
	}
	return p.errorAt(line, "invalid YAML or JSON (%s): check the indentation, quotes and brackets at or after this line", problem)
}

// field returns the text of a scalar field; empty if there is none.
func field(n *yaml.Node, name string) string {
	if _, value := child(n, name); value != nil && resolved(n).Kind == yaml.MappingNode && resolved(value).ShortTag() != "!!null" {
		return resolved(value).Value
	}
	return ""
}

func looksLikeObject(n *yaml.Node) bool {
	if n.Kind == yaml.SequenceNode {
		return slices.ContainsFunc(n.Content, looksLikeObject)
	}
	_, metadata := child(n, "metadata")
	return field(n, "kind") != "" && field(n, "apiVersion") != "" || metadata != nil && field(n, "kind")+field(n, "apiVersion") != ""
}

// isPullNotice recognizes what Helm prints before the manifests of a chart from an OCI registry.
func isPullNotice(n *yaml.Node) bool { return field(n, "Pulled") != "" && !looksLikeObject(n) }

func (p *parser) notManifest(first *yaml.Node) error {
	switch {
	case slices.ContainsFunc(p.lines, templateAction.MatchString) && len(first.Content) > 0 && first.Content[0].Kind == yaml.MappingNode:
		return p.errorAt(first.Line, renderFirst)
	case field(first, "Error") != "":
		return fmt.Errorf("%s contains an error message instead of manifests: check that the command that renders them succeeded", p.name)
	case field(first, "apiVersion") != "" && field(first, "version") != "":
		return fmt.Errorf("%s describes a Helm chart that has not been rendered: pass the output of helm template", p.name)
	case first.Kind == yaml.MappingNode:
		return fmt.Errorf("%s has no apiVersion and kind, so it is not a manifest: if it is a values file, pass the output of helm template --values with it", p.name)
	}
	return fmt.Errorf("%s contains no Kubernetes object: pass rendered YAML or JSON manifests, such as the output of helm template", p.name)
}

// appendObjects appends the object of a document, or the items of a list. The API server omits apiVersion and kind
// from the items of a typed list, so they are passed down.
func (p *parser) appendObjects(objects []Object, n *yaml.Node, apiVersion, kind string) ([]Object, error) {
	key, items := child(n, "items")
	isList := n.Kind == yaml.MappingNode && key != nil && strings.HasSuffix(field(n, "kind"), "List")
	if isList {
		apiVersion, kind, n = field(n, "apiVersion"), strings.TrimSuffix(field(n, "kind"), "List"), items
		if n.ShortTag() == "!!null" {
			return objects, nil
		}
	}
	if n.Kind == yaml.SequenceNode {
		for _, item := range n.Content {
			var err error
			if objects, err = p.appendObjects(objects, item, apiVersion, kind); err != nil {
				return nil, err
			}
		}
		return objects, nil
	}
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
	object := Object{Unstructured: &unstructured.Unstructured{Object: fields}, File: p.name, Line: n.Line, Template: p.template(n.Line), node: n}
	if err := p.validate(object); err != nil {
		return nil, err
	}
	return append(objects, object), nil
}

// template returns the file in the "# Source:" comment above a line.
func (p *parser) template(line int) string {
	for i := min(line, len(p.lines)) - 2; i >= 0; i-- {
		if source, ok := strings.CutPrefix(p.lines[i], "# Source: "); ok {
			return source
		}
		if text := strings.TrimSpace(p.lines[i]); text != "" && text[0] != '#' || line-i > 20 {
			break
		}
	}
	return ""
}
