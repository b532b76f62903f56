package helmchart

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	chart "helm.sh/helm/v4/pkg/chart/v2"
)

// maxSuspects limits the values whose effect is tested, because each test renders the chart up to twice.
const maxSuspects = 40

// defaultsOf returns the values that a chart and its dependencies declare.
func defaultsOf(c *chart.Chart) map[string]any {
	defaults := map[string]any{}
	maps.Copy(defaults, c.Values)
	for _, dependency := range c.Dependencies() {
		defaults[dependency.Name()] = defaultsOf(dependency)
	}
	return defaults
}

// usage finds the values that a chart ignores. Charts read keys that they do not declare, and skip declared ones in some
// modes, so a suspect is reported only if neither changing nor removing it changes the output.
type usage struct {
	*inputs
	values  map[string]any
	execute func(values map[string]any) (string, error)
	output  string
	// again is a second output for the same values. It differs where the chart generates random text.
	again    []string
	suspects int
}

// check rejects a source of values that is not for this chart, and warns about single values.
func (u *usage) check() error {
	defaults := defaultsOf(u.chart.Chart)
	for _, l := range u.layers {
		var paths [][]string
		for _, key := range keysOf(l.values) {
			if global, _ := l.values[key].(map[string]any); key != globalKey {
				paths = append(paths, []string{key})
			} else if len(l.values) == 1 { // any chart's values may have globals, so they count only on their own
				for _, name := range keysOf(global) {
					paths = append(paths, []string{key, name})
				}
			}
		}
		declared := func(path []string) bool { return valueAt(defaults, path) != nil || u.chart.selectsDependency(path) }
		if len(paths) > 0 && l.set == nil && !l.shared && !slices.ContainsFunc(paths, declared) && u.ignores(paths...) {
			return fmt.Errorf("%s:%d: no key belongs to chart %s, starting with %s: check the indentation, or pass the chart of these values with --chart",
				l.file, l.line(0, paths[0]), u.chart.Name(), dotted(paths[0]))
		}
	}
	u.visit(nil, u.values, defaults, false, "")
	return nil
}

// visit compares a value with its default. off is the key of an enclosing section that is disabled by default.
func (u *usage) visit(path []string, value, byDefault any, undeclared bool, off string) {
	fields, isMap := value.(map[string]any)
	defaults, _ := byDefault.(map[string]any)
	text, _ := value.(string)
	var hint string
	switch {
	case len(u.set.Warnings) >= maxWarnings, !undeclared && reflect.DeepEqual(value, byDefault):
		return
	case u.chart.selectsDependency(path):
	case undeclared:
		hint = "check its spelling and indentation in the chart's values.yaml"
	case off != "" && len(defaults) == 0:
		hint = "set " + off + ", or remove it"
	case wrongType(value, byDefault) && !u.variable[dotted(path)]:
		u.warn(path, "has another type than the chart's default, so the chart may misread it: use the same type, and no quotes around a number or boolean")
		return
	case strings.Contains(text, "\n") || !strings.Contains(u.output, text):
		hint = "check which key the chart reads in this mode"
	}
	if hint != "" && !u.layerAt(path).shared {
		u.suspects++
		if u.suspects == maxSuspects+1 {
			u.warn(path, "and the keys after it were not tested for an effect: remove the values that the chart does not need")
		} else if u.suspects <= maxSuspects && u.ignores(path) {
			u.warn(path, fmt.Sprintf("is unused, because chart %s ignores it: %s", u.chart.Name(), hint))
			return
		}
	}
	if _, switchable := defaults["enabled"]; fields["enabled"] == false && (switchable || len(defaults) == 0) {
		return // the user knows that the section has no effect
	}
	if isMap && fields["enabled"] == nil && defaults["enabled"] == false {
		off = dotted(append(slices.Clip(path), "enabled"))
	} else if len(defaults) == 0 {
		off = ""
	}
	for _, key := range keysOf(fields) {
		nested, declared := defaults[key]
		u.visit(append(slices.Clip(path), key), fields[key], nested, !declared && (len(defaults) > 0 || len(path) == 0), off)
	}
	items, _ := value.([]any)
	for i, item := range items {
		u.visit(append(slices.Clip(path), strconv.Itoa(i)), item, nil, false, "")
	}
}

// wrongType allows a string for a mapping or a list, and a name or percentage for a number, because charts accept those.
func wrongType(value, byDefault any) bool {
	_, isText := value.(string)
	differs := value != nil && reflect.TypeOf(value) != reflect.TypeOf(byDefault)
	switch byDefault.(type) {
	case bool:
		return differs
	case float64:
		_, err := strconv.ParseFloat(fmt.Sprint(value), 64)
		return value != nil && isText == (err == nil)
	case map[string]any, []any:
		return differs && !isText && reflect.ValueOf(byDefault).Len() > 0 || value == true
	}
	return false
}

// ignores reports whether the output is independent of some values.
func (u *usage) ignores(paths ...[]string) bool {
	for _, remove := range []bool{false, true} {
		values, _ := u.merged() // a copy; it has succeeded before
		for _, path := range paths {
			parent, ok := valueAt(values, path[:len(path)-1]).(map[string]any)
			if !ok {
				return false
			}
			key := path[len(path)-1]
			parent[key] = mapLeaves(nil, parent[key], func(_ []string, v any) any { return altered(v) })
			if remove {
				delete(parent, key)
			}
		}
		if output, err := u.execute(values); err != nil || output != u.output && u.differs(strings.Split(u.output, "\n"), strings.Split(output, "\n")) {
			return false
		}
	}
	return true
}

func (u *usage) differs(first, lines []string) bool {
	if u.again == nil {
		again, _ := u.execute(u.values) // after an error, every output differs
		u.again = strings.Split(again, "\n")
	}
	for i, line := range first {
		if len(lines) != len(first) || len(lines) != len(u.again) || line != lines[i] && line == u.again[i] {
			return true
		}
	}
	return false
}

// selectsDependency reports whether Helm itself reads a value, or one below it, to enable a dependency.
func (c *localChart) selectsDependency(path []string) bool {
	return slices.ContainsFunc(c.conditions, func(condition string) bool { return strings.HasPrefix(condition+".", dotted(path)+".") })
}
