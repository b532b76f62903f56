package helmchart

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
)

// Each confirmation renders the chart again.
const (
	maxConfirmations = 24
	maxCandidates    = 3
)

// origins finds the value from which a rendered line comes. Helm does not record that, so a value that resembles the line
// is a candidate, and is confirmed if the rendered field changes with it.
type origins struct {
	output   string
	rendered []manifest.Object
	values   map[string]any
	settings []*setting
	fallback position
	render   func(values map[string]any) (*manifest.Set, error)
	renders  int
}

type position struct {
	file string
	line int
}

// setting is an effective value of the input.
type setting struct {
	layer layer
	path  []string
	value any
	// changed is the output with another value; nil if it was not rendered, and empty if the chart fails.
	changed *manifest.Set
}

func newOrigins(in *inputs, values map[string]any, rendered *manifest.Set, render func(map[string]any) (*manifest.Set, error)) *origins {
	o := &origins{output: in.chart.output(), rendered: rendered.Objects, values: values, fallback: in.start, render: render}
	seen := map[string]bool{}
	var visit func(l layer, path []string, value any)
	visit = func(l layer, path []string, value any) {
		if key := strings.Join(path, "\x00"); len(path) > 0 && !seen[key] && value != nil {
			seen[key] = true
			o.settings = append(o.settings, &setting{layer: l, path: path, value: valueAt(values, path)})
		}
		switch value := value.(type) {
		case map[string]any:
			for _, key := range keysOf(value) {
				visit(l, append(slices.Clip(path), key), value[key])
			}
		case []any:
			for i, item := range value {
				visit(l, append(slices.Clip(path), strconv.Itoa(i)), item)
			}
		}
	}
	for _, l := range slices.Backward(in.layers) {
		visit(l, nil, l.values)
	}
	return o
}

// of implements [manifest.Set.Origin].
func (o *origins) of(file string, line int) (string, int) {
	if file != o.output {
		return file, line
	}
	for _, object := range slices.Backward(o.rendered) {
		if object.Line > line {
			continue
		}
		if object.Line == line {
			break // the finding is about the entire object
		}
		path, inText := object.FieldAt(line)
		if len(path) > 1 && path[len(path)-1] == "name" {
			path = path[:len(path)-1] // the first line of a variable or a container stands for all of it
		}
		f := rootOf(object).at(path...)
		for _, c := range o.candidates(f, inText) {
			if o.affects(c.setting, f) {
				return c.layer.file, c.layer.line(c.inText, c.path)
			}
		}
		break
	}
	return o.fallback.file, o.fallback.line
}

type candidate struct {
	*setting
	inText, score int
}

// candidates returns the settings that resemble a rendered field or a line of its text, the most similar first.
func (o *origins) candidates(f field, inText int) (all []candidate) {
	if len(f.path) == 0 {
		return nil
	}
	name, value := cmp.Or(f.at("name").text(), f.path[len(f.path)-1]), cmp.Or(f.text(), f.at("value").text())
	for _, s := range o.settings {
		c := candidate{setting: s}
		text := field{value: s.value}.text()
		switch {
		case strings.Contains(f.text(), "\n"):
			c.inText, c.score = lineInSource(f.text(), inText, text)
		case name == "args" && len(s.path) > 1 && s.path[len(s.path)-1] == "enabled": // dev.enabled adds -dev
			if strings.Contains(fmt.Sprint(f.value), " -"+s.path[len(s.path)-2]) {
				c.score = 1
			}
		case strings.Contains(text, "\n"): // YAML in a string
			c.inText = 1 + slices.IndexFunc(strings.Split(text, "\n"), func(l string) bool { return strings.HasPrefix(strings.TrimLeft(l, " -"), name+":") })
			c.score = min(c.inText, 1) * 4
		default:
			c.score = similarity(s.path[len(s.path)-1], text, name, value)
		}
		if c.score > 0 {
			// Of equal candidates, prefer server.affinity to injector.affinity for the server's template.
			if c.score *= 2; slices.ContainsFunc(s.path, func(key string) bool { return strings.Contains(f.Template, "/"+key+"-") }) {
				c.score++
			}
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Compare(b.score, a.score) })
	return all[:min(len(all), maxCandidates)]
}

// similarity compares the key and the scalar value of a setting with those of a rendered field.
func similarity(key, value, name, rendered string) (score int) {
	if strings.EqualFold(key, name) {
		score += 3
	}
	switch {
	case value == "" || (value == "true" || value == "false") && score == 0:
	case value == rendered:
		score += 2
	case len(value) > 3 && strings.Contains(rendered, value):
		score++
	}
	return score
}

// lineInSource finds a line of a rendered text in the text that it may come from, and counts the lines that both have.
// It returns 0 for both if the source lacks the line. Line 0 is the text itself.
func lineInSource(rendered string, line int, source string) (found, common int) {
	if !strings.Contains(source, "\n") && (len(source) < 8 || !strings.Contains(rendered, source)) {
		return 0, 0
	}
	lines, wanted, earlier := map[string]bool{}, "", 0
	all := strings.Split(rendered, "\n")
	if line > 0 && line <= len(all) {
		wanted = strings.TrimSpace(all[line-1])
	}
	for i, text := range all {
		lines[strings.TrimSpace(text)] = true
		if i < line-1 && strings.TrimSpace(text) == wanted {
			earlier++
		}
	}
	for i, text := range strings.Split(source, "\n") {
		text = strings.TrimSpace(text)
		if lines[text] && len(text) > 1 {
			common++
		}
		// A line with a template action is recognized by the text before it.
		before, _, templated := strings.Cut(text, "{{")
		if wanted != "" && earlier >= 0 && (text == wanted || templated && before != "" && strings.HasPrefix(wanted, before)) {
			found, earlier = i+1, earlier-1
		}
	}
	if line > 0 && found == 0 {
		return 0, 0
	}
	return found, common
}

// affects reports whether a rendered field depends on a setting.
func (o *origins) affects(s *setting, f field) bool {
	if s.changed == nil {
		o.renders++
		if o.renders > maxConfirmations {
			return false
		}
		s.changed = o.renderChanged(s)
	}
	for _, other := range s.changed.Objects {
		if other.GetKind() == f.GetKind() && other.GetName() == f.GetName() {
			return !reflect.DeepEqual(valueAt(other.Unstructured.Object, f.path), f.value)
		}
	}
	return false
}

// altered returns another value, of the same type if it is a scalar.
func altered(value any) any {
	switch value := value.(type) {
	case bool:
		return !value
	case int64:
		return value + 1
	case float64:
		return value + 1
	case string:
		if strings.Contains(value, "\n") { // it is YAML, HCL or JSON, and the chart may parse it
			return "{}"
		}
		return value + "x"
	}
	return "x"
}

func (o *origins) renderChanged(s *setting) *manifest.Set {
	other := altered(s.value)
	switch s.value.(type) {
	case map[string]any:
		other = map[string]any{} // the chart's defaults apply
	case []any, nil:
		other = nil // null removes a list
	}
	last := s.path[len(s.path)-1]
	switch parent := valueAt(o.values, s.path[:len(s.path)-1]).(type) {
	case map[string]any:
		if original, found := parent[last]; found {
			parent[last] = other
			defer func() { parent[last] = original }()
		}
	case []any:
		if i, err := strconv.Atoi(last); err == nil && i >= 0 && i < len(parent) {
			parent[i] = other
			defer func() { parent[i] = s.value }()
		}
	}
	changed, err := o.render(o.values)
	if err != nil {
		return &manifest.Set{}
	}
	return changed
}
