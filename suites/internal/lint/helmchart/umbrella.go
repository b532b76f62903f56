package helmchart

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// globalKey holds the values that Helm passes from a chart to all of its dependencies.
const globalKey = "global"

// unwrap replaces the values of an umbrella chart by those that it passes to this chart.
func (in *inputs) unwrap() error {
	defaults, forChart := defaultsOf(in.chart.Chart), in.chart.declaresAny
	var layers, globals []layer
	for _, l := range in.layers {
		// Other charts have a server section too, so an alias counts only if it contains the chart's name.
		keys := slices.DeleteFunc(keysOf(l.values), func(key string) bool {
			_, mapping := l.values[key].(map[string]any)
			named := key == in.chart.Name() && !forChart(l.values) || strings.Contains(key, in.chart.Name()) && forChart(l.values[key])
			return !mapping || !named || defaults[key] != nil
		})
		if len(keys) == 0 {
			layers = append(layers, l)
			continue
		}
		if len(keys) > 1 || forChart(l.values) {
			return fmt.Errorf("%s:%d: there are values for chart %s both under %s and outside it: move them to one place, or pass the umbrella chart with --chart",
				l.file, l.line(0, keys[:1]), in.chart.Name(), dotted(keys[:1]))
		}
		if i := slices.IndexFunc(in.layers, func(other layer) bool { return forChart(other.values) }); i >= 0 {
			in.warnAt(in.layers[i].file, in.layers[i].line(0, nil), "an umbrella chart ignores these values, although they were checked: move them under "+dotted(keys))
		}
		in.notef("%s has the values of an umbrella chart: only those under %s and global were used", l.file, dotted(keys))
		inner := layer{file: l.file, line: func(inText int, path []string) int { return l.line(inText, slices.Concat(keys, path)) }}
		inner.values, _ = l.values[keys[0]].(map[string]any)
		if inner.values["enabled"] == true && defaults["enabled"] == nil { // the condition of the dependency
			delete(inner.values, "enabled")
		}
		if l.set != nil {
			inner.set = func(into map[string]any) error { return l.set(map[string]any{keys[0]: into}) }
		}
		layers = append(layers, inner)
		if l.values[globalKey] != nil {
			globals = append(globals, layer{values: map[string]any{globalKey: l.values[globalKey]}, file: l.file, line: l.line, shared: true})
		}
	}
	in.layers = append(layers, globals...) // a parent's globals take precedence
	return nil
}

// declaresAny reports whether a value is a mapping with a key of this chart, other than the globals of any chart.
func (c *localChart) declaresAny(value any) bool {
	fields, _ := value.(map[string]any)
	defaults := defaultsOf(c.Chart)
	return slices.ContainsFunc(keysOf(fields), func(key string) bool { return key != globalKey && defaults[key] != nil })
}

func keysOf(values map[string]any) []string { return slices.Sorted(maps.Keys(values)) }
