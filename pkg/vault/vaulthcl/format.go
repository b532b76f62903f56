package vaulthcl

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// HCL formats the contents of a block, including any credentials. Equal contents give equal text.
func (b Block) HCL() string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(b.Attributes)) {
		fmt.Fprintf(&text, "%s = %q\n", hclKey(name), b.Attributes[name])
	}
	for _, name := range slices.Sorted(maps.Keys(b.Lists)) {
		var quoted []string
		for _, entry := range b.Lists[name] {
			quoted = append(quoted, strconv.Quote(entry))
		}
		fmt.Fprintf(&text, "%s = [%s]\n", hclKey(name), strings.Join(quoted, ", "))
	}
	for _, nested := range b.Blocks {
		nested.Name = hclKey(nested.Name) // an untrusted name must not add a stanza
		fmt.Fprintf(&text, "%s {\n", nested)
		for line := range strings.Lines(nested.HCL()) {
			text.WriteString("  " + line)
		}
		text.WriteString("}\n")
	}
	return text.String()
}

var identifier = regexp.MustCompile(`^[a-z_]\w*$`)

func hclKey(name string) string {
	if identifier.MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}

// jsonObject returns the contents of a block for encoding as JSON.
func (b Block) jsonObject() map[string]any {
	object := map[string]any{}
	for name, value := range b.Attributes {
		object[name] = value
	}
	for name, list := range b.Lists {
		object[name] = list
	}
	for _, nested := range b.Blocks {
		body := nested.jsonObject()
		if nested.Type != "" {
			body = map[string]any{nested.Type: body}
		}
		if nested.Type != "" && len(b.Blocks.Named(nested.Name)) == 1 {
			object[nested.Name] = body
		} else {
			siblings, _ := object[nested.Name].([]any)
			object[nested.Name] = append(siblings, body)
		}
	}
	return object
}

// Names returns the sorted names of the settings and blocks that a block directly contains.
func (b Block) Names() []string { return slices.Sorted(maps.Keys(b.jsonObject())) }
