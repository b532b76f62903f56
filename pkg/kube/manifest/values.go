package manifest

import (
	"errors"
	"fmt"

	"go.yaml.in/yaml/v4"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

var errValues = errors.New("has no apiVersion and kind, so it is not a manifest: if it is a values file, pass its chart with --chart, or pass the output of helm template vault hashicorp/vault --values with it")

// ParseValues reads Helm values, with the limits that apply to manifests. The result has no kind.
func ParseValues(name string, data []byte) (Object, error) {
	if len(data) > MaxSize {
		return Object{}, tooLarge(name)
	}
	p := newParser()
	_, err := p.parse(name, data)
	switch other := (noObjects{}); {
	case errors.As(err, &other) && other.empty:
		return Object{Unstructured: &unstructured.Unstructured{Object: map[string]any{}}, File: name, Line: 1}, nil
	case other.values != nil:
		return p.valuesOf(other.values)
	case err != nil && other.error == nil:
		return Object{}, err
	}
	return Object{}, fmt.Errorf("%s does not contain Helm values: write one YAML mapping, and decrypt it if it is encrypted", name)
}

func (p *parser) valuesOf(n *yaml.Node) (Object, error) {
	p.repeated = nil
	fields, err := p.mapping(n, 0, false)
	if err != nil {
		return Object{}, err
	}
	return Object{Unstructured: &unstructured.Unstructured{Object: fields}, File: p.name, Line: n.Line, source: &source{content: contentOf(n), repeated: p.repeated}}, nil
}
