package vaulthcl

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
)

// With adds the contents of a block to the top level. It first removes all settings and blocks with the same names.
func With(config string, settings Block) (string, error) {
	config, err := Without(config, settings.Names()...)
	if err != nil {
		return "", err
	}
	if IsJSON(config) {
		return editJSON(config, func(root map[string]any) { maps.Copy(root, settings.jsonObject()) })
	}
	return strings.TrimRight(config, " \n") + "\n\n" + settings.HCL(), nil
}

// WithListenerSettings is like With, but adds the settings to every listener.
func WithListenerSettings(config string, attributes Attributes) (string, error) {
	settings := Block{Attributes: attributes}
	config, err := Without(config, settings.Names()...)
	if err != nil {
		return "", err
	}
	if IsJSON(config) {
		return editJSON(config, func(root map[string]any) {
			for _, byType := range jsonBlocks(root["listener"]) {
				for _, listener := range jsonBlocks(slices.Collect(maps.Values(byType))) {
					maps.Copy(listener, settings.jsonObject())
				}
			}
		})
	}
	root, err := Parse(File{}, config)
	for _, listener := range slices.Backward(root.Blocks.Named("listener")) {
		config = config[:listener.body] + "\n" + settings.HCL() + config[listener.body:]
	}
	return config, err
}

// Without removes the settings and blocks with one of the names, at any depth. The rest of the text is preserved.
func Without(config string, names ...string) (string, error) {
	if IsJSON(config) {
		return editJSON(config, func(root map[string]any) { drop(root, names) })
	}
	config = strings.ReplaceAll(config, "\r\n", "\n") // the parser counts bytes without \r
	var kept strings.Builder
	err := Read(config, func(root *ast.ObjectList) error {
		rest := 0
		for _, item := range Find(root, names...) {
			kept.WriteString(config[rest:item.Pos().Offset] + " ")
			rest = endOf(item.Val)
			if after := strings.TrimLeft(config[rest:], " \t"); strings.HasPrefix(after, ",") {
				rest = len(config) - len(after) + 1
			}
		}
		kept.WriteString(config[rest:])
		return nil
	})
	if err != nil {
		return "", err
	}
	if err := Read(kept.String(), ignore); err != nil {
		return "", fmt.Errorf("cannot remove %s: %w", strings.Join(names, " and "), err)
	}
	return kept.String(), nil
}

// endOf returns the offset after a value.
func endOf(value ast.Node) int {
	switch value := value.(type) {
	case *ast.ObjectType:
		return value.Rbrace.Offset + 1
	case *ast.ListType:
		return value.Rbrack.Offset + 1
	case *ast.LiteralType:
		return value.Token.Pos.Offset + len(value.Token.Text)
	}
	return value.Pos().Offset
}

// editJSON decodes, edits and encodes a text, because the parser reports no offsets for JSON.
func editJSON(config string, edit func(root map[string]any)) (string, error) {
	var all map[string]any
	decoder := json.NewDecoder(strings.NewReader(config))
	decoder.UseNumber()
	if err := decoder.Decode(&all); err != nil { // its message quotes the input
		return "", &SyntaxError{Problem: "the JSON is invalid"}
	}
	edit(all)
	text, err := json.Marshal(all)
	return string(text), err
}

func drop(object map[string]any, names []string) {
	for name, value := range object {
		if slices.ContainsFunc(names, func(one string) bool { return strings.EqualFold(one, name) }) {
			delete(object, name)
		}
		for _, nested := range jsonBlocks(value) {
			drop(nested, names)
		}
	}
}

// jsonBlocks returns the blocks in a value: in JSON, a block is an object or a list of objects.
func jsonBlocks(value any) (objects []map[string]any) {
	switch value := value.(type) {
	case map[string]any:
		objects = append(objects, value)
	case []any:
		for _, entry := range value {
			objects = append(objects, jsonBlocks(entry)...)
		}
	}
	return objects
}
