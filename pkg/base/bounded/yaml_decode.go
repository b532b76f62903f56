package bounded

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

const (
	// mostValues limits what aliases may expand to. A file without aliases cannot reach it.
	mostValues = LargestText
	// deepestMerge limits merge keys (<<) that refer to each other.
	deepestMerge = 32
)

// decoder stores YAML nodes in Go values. The decoder of the YAML library cannot be used: it names Go types in its
// errors, keeps no positions, and converts or drops input without notice.
type decoder struct {
	*Source
	example string
	values  int
	// listExample is the tag example of the current field, which shows the format of a list's values.
	listExample string
}

// entry is a key of a mapping with its value.
type entry struct {
	name  string
	line  int
	value *yaml.Node
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

func resolved(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

// count enforces mostValues.
func (d *decoder) count(n *yaml.Node) error {
	d.values += 1 + len(n.Value)/64
	if d.values > mostValues {
		return d.errorAt(n.Line, "aliases expand to more than %d values: write the values out", mostValues)
	}
	return nil
}

func (d *decoder) value(n *yaml.Node, to reflect.Value, field string) error {
	n = resolved(n)
	if err := d.count(n); err != nil || isNull(n) {
		return err
	}
	switch kind := to.Kind(); {
	case kind == reflect.Pointer:
		if to.IsNil() {
			to.Set(reflect.New(to.Type().Elem()))
		}
		return d.value(n, to.Elem(), field)
	case kind == reflect.Struct && n.Kind == yaml.MappingNode:
		return d.fields(n, to, field)
	case kind == reflect.Map && n.Kind == yaml.MappingNode:
		return d.mapping(n, to, field)
	case kind == reflect.Slice && n.Kind == yaml.SequenceNode:
		return d.list(n, to, field)
	case to.Type() == reflect.TypeFor[[]string]() && field != "" && n.Value != "" && !strings.ContainsAny(n.Value, " ,;\n"):
		return d.list(&yaml.Node{Content: []*yaml.Node{n}}, to, field) // one word cannot be meant as several
	case kind == reflect.String && n.Kind == yaml.ScalarNode:
		return d.text(n, to, field)
	case kind == reflect.Int && n.Kind == yaml.ScalarNode:
		return d.integer(n, to, field)
	case kind == reflect.Bool && n.Kind == yaml.ScalarNode:
		if value, ok := booleans[strings.ToLower(Trim(n.Value))]; ok {
			to.SetBool(value)
			return nil
		}
	}
	return d.mismatch(n, to.Type(), field)
}

var booleans = map[string]bool{"true": true, "yes": true, "y": true, "on": true, "false": false, "no": false, "n": false, "off": false}

// entries returns the keys of a mapping, followed by those that it inherits with a merge key.
func (d *decoder) entries(n *yaml.Node, field string, depth int) ([]entry, error) {
	var all []entry
	var merged []*yaml.Node
	seen := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := resolved(pair[0]), resolved(pair[1])
		if err := d.count(key); err != nil {
			return all, err
		}
		switch name := Trim(key.Value); {
		case key.Kind != yaml.ScalarNode:
			return all, d.errorAt(key.Line, "%s contains an unexpanded template, or a key that is not a name: put a value that starts with { in quotes", describe(field))
		case key.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case key.ShortTag() == "!!merge":
			merged = append(merged, value)
		case strings.TrimLeftFunc(key.Value, invisible) != key.Value:
			return all, d.errorAt(key.Line, "%s is not indented with regular spaces", name)
		case seen[name] != 0:
			return all, d.errorAt(key.Line, "%s is already set on line %d: remove one of them", join(field, name), seen[name])
		default:
			seen[name] = key.Line
			all = append(all, entry{name, key.Line, value})
		}
	}
	for _, other := range merged {
		other = resolved(other)
		if other.Kind != yaml.MappingNode || depth == deepestMerge {
			return all, d.errorAt(n.Line, "the merge key (<<) in %s must refer to another mapping", describe(field))
		}
		inherited, err := d.entries(other, field, depth+1)
		if err != nil {
			return all, err
		}
		for _, e := range inherited {
			if seen[e.name] == 0 {
				seen[e.name] = e.line
				all = append(all, e)
			}
		}
	}
	return all, nil
}

// FieldNames returns the names that the fields of a struct have in a file, in order; empty for an untagged field.
func FieldNames(t reflect.Type) []string {
	names := make([]string, t.NumField())
	for i := range names {
		tag := t.Field(i).Tag
		names[i], _, _ = strings.Cut(cmp.Or(tag.Get("yaml"), tag.Get("json")), ",")
	}
	return names
}

func (d *decoder) fields(n *yaml.Node, to reflect.Value, parent string) error {
	entries, err := d.entries(n, parent, 0)
	if err != nil {
		return err
	}
	names := FieldNames(to.Type())
	index := func(e entry) int {
		return slices.IndexFunc(names, func(name string) bool { return name != "" && strings.EqualFold(name, e.name) })
	}
	if i := slices.IndexFunc(entries, func(e entry) bool { return index(e) < 0 }); i >= 0 {
		known := slices.DeleteFunc(names, func(name string) bool { return name == "" })
		return d.errorAt(entries[i].line, "unknown field %.60q in %s%s: valid fields are %s", Redact(entries[i].name), describe(parent), d.punctuation(entries[i].line), strings.Join(known, ", "))
	}
	for _, e := range entries {
		i := index(e)
		field := join(parent, names[i])
		if other, repeated := d.lines[field]; repeated { // in another case
			return d.errorAt(max(e.line, other), "%s is already set on line %d: remove one of them", field, min(e.line, other))
		}
		d.lines[field], d.blank[field] = e.line, e.value.Value == "" && isNull(e.value)
		d.listExample = to.Type().Field(i).Tag.Get("example")
		if err := d.value(e.value, to.Field(i), field); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) mapping(n *yaml.Node, to reflect.Value, parent string) error {
	entries, err := d.entries(n, parent, 0)
	if err != nil {
		return err
	}
	to.Set(reflect.MakeMap(to.Type()))
	for _, e := range entries {
		field, value := join(parent, e.name), reflect.New(to.Type().Elem()).Elem()
		d.lines[field] = e.line
		if err := d.value(e.value, value, field); err != nil {
			return err
		}
		to.SetMapIndex(reflect.ValueOf(e.name), value)
	}
	return nil
}

func (d *decoder) list(n *yaml.Node, to reflect.Value, parent string) error {
	to.Set(reflect.MakeSlice(to.Type(), 0, 0))
	for _, item := range n.Content {
		if isNull(resolved(item)) {
			if err := d.count(item); err != nil {
				return err
			}
			continue
		}
		field, value := parent+"["+strconv.Itoa(to.Len())+"]", reflect.New(to.Type().Elem()).Elem()
		d.lines[field] = item.Line
		if tag := d.tag(item); tag != "" && item.Kind == yaml.ScalarNode && item.Value == "" {
			return d.errorAt(item.Line, "%s starts with !, which YAML reads as a tag: put it in quotes, as in %q", describe(field), strings.TrimRight(tag, ",]"))
		}
		if err := d.value(item, value, field); err != nil {
			return err
		}
		to.Set(reflect.Append(to, value))
	}
	return nil
}

// tag returns the start of a value that YAML takes for a tag, such as !ACT-05; empty if there is none.
func (d *decoder) tag(n *yaml.Node) string {
	if n.Style&yaml.TaggedStyle != 0 && !strings.HasPrefix(n.Tag, "!!") {
		return n.Tag
	}
	// The parser keeps no trace of a lone "!". Lines of generated files are too long to search for every value.
	const longestLine = 4 << 10
	if line := d.line(n.Line); n.Style&yaml.TaggedStyle == 0 && len(line) < longestLine && strings.Contains(line, "! ") {
		if runes := []rune(line); n.Column <= len(runes) && runes[n.Column-1] == '!' {
			return "!"
		}
	}
	return ""
}

// ticketNumber matches a comment that was probably meant as part of the text before it.
var ticketNumber = regexp.MustCompile(`^#[0-9]`)

func (d *decoder) text(n *yaml.Node, to reflect.Value, field string) error {
	text := n.Value
	if n.Tag == "!!binary" && n.Decode(&text) != nil {
		return d.errorAt(n.Line, "%s is not valid base64", describe(field))
	}
	if tag := d.tag(n); tag != "" {
		return d.errorAt(n.Line, "%s starts with %s, which YAML reads as a tag: put the value in quotes", describe(field), tag)
	}
	if n.Style == 0 {
		text = Trim(text)
		if ticketNumber.MatchString(n.LineComment) {
			d.warnAt(n.Line, "%s ends at the #, which starts a YAML comment: put the value in quotes to keep the rest", describe(field))
		}
		if strings.IndexAny(text, "“‘„") == 0 && strings.ContainsAny(text[len(text)-len("”"):], "”’“") {
			d.warnAt(n.Line, "%s is in typographic quotes, which become part of the value: use straight quotes", describe(field))
		}
	}
	to.SetString(text)
	return nil
}

func (d *decoder) integer(n *yaml.Node, to reflect.Value, field string) error {
	var number float64
	if n.Decode(&number) != nil {
		quoted, err := strconv.Atoi(Trim(n.Value))
		if err != nil {
			return d.mismatch(n, to.Type(), field)
		}
		number = float64(quoted)
	}
	switch {
	case math.Abs(number) > math.MaxInt32:
		return d.errorAt(n.Line, "%s is out of range", describe(field))
	case number != math.Trunc(number):
		return d.mismatch(n, to.Type(), field)
	}
	to.SetInt(int64(number))
	return nil
}

// mismatch reports a value of the wrong type. It does not repeat the value, which may be a secret.
func (d *decoder) mismatch(n *yaml.Node, t reflect.Type, field string) error {
	want := "a mapping (name: value)"
	switch t.Kind() {
	case reflect.String:
		want = "a string"
	case reflect.Int:
		want = "an integer"
	case reflect.Bool:
		want = "true or false"
	case reflect.Slice:
		want = "a list"
	}
	var fix string
	switch {
	case t.Kind() == reflect.Slice && n.Kind == yaml.MappingNode:
		fix = `: start each entry with "- "`
	case t.Kind() == reflect.Slice && field != "":
		fix = ": put the values in brackets, as in " + cmp.Or(d.listExample, "[a, b]")
	case t.Kind() == reflect.String && n.Style&yaml.FlowStyle != 0:
		fix = ": remove the brackets, or put the value in quotes"
	case t.Kind() == reflect.String:
		fix = ": write a single value, in quotes if it contains a colon"
	case n.Kind == yaml.SequenceNode:
		fix = ", not a list"
	}
	if field == "" && d.example != "" {
		fix += "; for example, " + d.example
	}
	return d.errorAt(n.Line, "%s must be %s%s%s", describe(field), want, d.punctuation(n.Line), fix)
}

// punctuation names a mistake that turns a key and its value into a single string; empty if the line has none.
func (d *decoder) punctuation(line int) string {
	switch text := d.line(line); {
	case colonWithoutSpace.MatchString(text):
		return " (the colon must be followed by a space)"
	case assignment.MatchString(text):
		return " (use a colon instead of =)"
	}
	return ""
}

func join(parent, name string) string { return strings.TrimPrefix(parent+"."+name, ".") }

// describe names a field in a message. Entries of a file that is a list are counted from 1.
func describe(field string) string {
	if field == "" {
		return "the file"
	}
	if !strings.HasPrefix(field, "[") {
		return field
	}
	index, rest, _ := strings.Cut(field[1:], "]")
	n, _ := strconv.Atoi(index)
	if rest == "" {
		return fmt.Sprintf("entry %d", n+1)
	}
	return fmt.Sprintf("%s of entry %d", strings.TrimPrefix(rest, "."), n+1)
}
