package manifest

import (
	"math"
	"strings"

	"go.yaml.in/yaml/v4"
)

const (
	// maxAliased limits the values that aliases expand to. A long string counts once for every 64 bytes.
	maxAliased = 500_000
	// maxDepth limits nesting, which also stops an alias that refers to itself.
	maxDepth = 200
)

// yaml11 holds the unquoted words that kubectl and Helm read as booleans, although YAML 1.2 does not.
var yaml11 = map[string]bool{
	"y": true, "Y": true, "yes": true, "Yes": true, "YES": true, "on": true, "On": true, "ON": true,
	"n": false, "N": false, "no": false, "No": false, "NO": false, "off": false, "Off": false, "OFF": false,
}

// value converts a node to the types of an unstructured object, as kubectl would.
func (p *parser) value(n *yaml.Node, depth int, aliased bool) (any, error) {
	if n.Alias != nil {
		n, aliased = n.Alias, true
	}
	if aliased {
		p.aliased += 1 + len(n.Value)/64
		if p.aliased > maxAliased {
			return nil, p.errorAt(n.Line, "aliases expand to more than %d values: write the values out", maxAliased)
		}
	}
	if depth > maxDepth {
		return nil, p.errorAt(n.Line, "values are nested more than %d levels deep, or an alias refers to itself: check that this is a manifest", maxDepth)
	}
	switch n.Kind {
	case yaml.MappingNode:
		return p.mapping(n, depth, aliased)
	case yaml.SequenceNode:
		items := make([]any, len(n.Content))
		for i, item := range n.Content {
			var err error
			if items[i], err = p.value(item, depth+1, aliased); err != nil {
				return nil, err
			}
		}
		return items, nil
	}
	return p.scalar(n)
}

func (p *parser) mapping(n *yaml.Node, depth int, aliased bool) (map[string]any, error) {
	fields := make(map[string]any, len(n.Content)/2)
	merged := false
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := resolved(n.Content[i])
		if key.Kind != yaml.ScalarNode { // how YAML reads {{ .Values.name }}
			return nil, p.errorAt(key.Line, renderFirst)
		}
		value, err := p.value(n.Content[i+1], depth+1, aliased)
		if err != nil {
			return nil, err
		}
		if key.Tag != "!!merge" {
			fields[key.Value] = value // charts do repeat keys, and Helm uses the last one
			continue
		}
		merged = true
		sources, ok := value.([]any)
		if !ok {
			sources = []any{value}
		}
		for _, source := range sources {
			inherited, ok := source.(map[string]any)
			if !ok {
				return nil, p.errorAt(key.Line, "the merge key (<<) must refer to a mapping: correct the alias")
			}
			for name, value := range inherited {
				if _, set := fields[name]; !set {
					fields[name] = value
				}
			}
		}
	}
	if len(fields) < len(n.Content)/2 || merged {
		p.repeated = append(p.repeated, repeatedKeys(n)...)
	}
	return fields, nil
}

func (p *parser) scalar(n *yaml.Node) (any, error) {
	var value any
	var err error
	switch n.ShortTag() {
	case "!!null":
	case "!!bool":
		value = strings.EqualFold(n.Value, "true") || yaml11[n.Value]
	case "!!int":
		var number int64
		if err = n.Decode(&number); err == nil {
			return number, nil
		}
		fallthrough
	case "!!float":
		var number float64
		if err = n.Decode(&number); math.IsInf(number, 0) || math.IsNaN(number) {
			return nil, p.errorAt(n.Line, "the number is not finite: put the value in quotes")
		}
		value = number
		if number == math.Trunc(number) && math.Abs(number) < 1<<53 {
			value = int64(number)
		}
	case "!!binary":
		var text string
		err = n.Decode(&text)
		value = text
	default:
		if boolean, ok := yaml11[n.Value]; ok && n.Style == 0 {
			return boolean, nil
		}
		value = n.Value
	}
	if err != nil { // the library's message contains the value
		return nil, p.errorAt(n.Line, "the value does not match its tag %s: remove the tag", n.ShortTag())
	}
	return value, nil
}
