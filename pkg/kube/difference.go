package kube

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"k8s.io/apimachinery/pkg/util/sets"
)

// Field is an object field whose value differs.
type Field struct {
	// Path is the field path, such as spec.template.spec.containers[vault].image.
	Path string
	// From and To are the abbreviated values. An absent value is empty.
	From, To string
}

// String returns "path: from -> to".
func (f Field) String() string {
	return f.Path + ": " + cmp.Or(f.From, "(none)") + " -> " + cmp.Or(f.To, "(none)")
}

const (
	// hidden replaces a value that may be secret.
	hidden = "(not shown)"
	// longestValue is the maximum length of a displayed value, in characters.
	longestValue = 80
)

// freeText matches the fields in which users often put passwords and tokens. Their live values are not shown.
var freeText = regexp.MustCompile(`^(data|stringData|binaryData)\b|\.env\b|\.(args|command|annotations)\b|^metadata\.annotations\b`)

// differences lists the fields that differ between two objects of the same kind.
func differences(kind string, from, to map[string]any) []Field {
	d := differ{secret: kind == "Secret"}
	d.maps("", from, to)
	return d.fields
}

type differ struct {
	secret bool
	fields []Field
}

func (d *differ) values(path string, from, to any) {
	if reflect.DeepEqual(from, to) {
		return
	}
	if a, ok := from.(map[string]any); ok {
		if b, ok := to.(map[string]any); ok {
			d.maps(path, a, b)
			return
		}
	}
	if a, ok := from.([]any); ok {
		if b, ok := to.([]any); ok {
			d.lists(path, a, b)
			return
		}
	}
	d.add(path, from, to)
}

func (d *differ) maps(path string, from, to map[string]any) {
	for _, key := range sets.List(sets.KeySet(from).Union(sets.KeySet(to))) {
		d.values(strings.TrimPrefix(path+"."+key, "."), from[key], to[key])
	}
}

// lists compares elements by name if all have unique names, as containers and variables do, and by index otherwise.
func (d *differ) lists(path string, from, to []any) {
	a, aNames := byName(from)
	b, bNames := byName(to)
	if a == nil || b == nil {
		for i := range max(len(from), len(to)) {
			d.values(fmt.Sprintf("%s[%d]", path, i), at(from, i), at(to, i))
		}
		return
	}
	before := len(d.fields)
	for _, name := range aNames {
		d.values(path+"["+name+"]", a[name], b[name])
	}
	for _, name := range bNames {
		if _, both := a[name]; !both {
			d.values(path+"["+name+"]", nil, b[name])
		}
	}
	if len(d.fields) == before {
		d.fields = append(d.fields, Field{Path: path, From: strings.Join(aNames, ", "), To: strings.Join(bNames, ", ")})
	}
}

func at(list []any, i int) any {
	if i < len(list) {
		return list[i]
	}
	return nil
}

// byName indexes a list by element name. It returns nil unless all elements have unique names.
func byName(list []any) (named map[string]any, names []string) {
	named = map[string]any{}
	for _, element := range list {
		m, _ := element.(map[string]any)
		name, ok := m["name"].(string)
		if _, twice := named[name]; !ok || twice {
			return nil, nil
		}
		named[name] = m
		names = append(names, name)
	}
	return named, names
}

func (d *differ) add(path string, from, to any) {
	f := Field{Path: path, From: brief(from), To: brief(to)}
	content := strings.HasPrefix(path, "data") || strings.HasPrefix(path, "stringData")
	if from != nil && freeText.MatchString(path) {
		f.From = hidden
	}
	if to != nil && d.secret && content {
		f.To = hidden
	}
	d.fields = append(d.fields, f)
}

// brief formats a value as one short line. It shows only the keys of a map, because the values may be sensitive.
func brief(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case map[string]any:
		return "{" + cut(strings.Join(slices.Sorted(maps.Keys(v)), ", ")) + "}"
	case []any:
		if slices.ContainsFunc(v, func(e any) bool { _, text := e.(string); return !text }) {
			return fmt.Sprintf("[%d items]", len(v))
		}
	}
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprintf("%T", value)
	}
	return cut(string(text))
}

func cut(text string) string {
	if utf8.RuneCountInString(text) <= longestValue {
		return text
	}
	return string([]rune(text)[:longestValue]) + "…"
}
