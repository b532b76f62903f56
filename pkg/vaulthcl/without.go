package vaulthcl

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
)

// Without removes the settings and blocks with one of the names, at any depth. The rest of the text is preserved.
func Without(config string, names ...string) (string, error) {
	if IsJSON(config) {
		return withoutInJSON(config, names)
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

// withoutInJSON implements Without for JSON, for which the parser reports no offsets.
func withoutInJSON(config string, names []string) (string, error) {
	var all any
	decoder := json.NewDecoder(strings.NewReader(config))
	decoder.UseNumber()
	if err := decoder.Decode(&all); err != nil { // its message quotes the input
		return "", &SyntaxError{Problem: "the JSON is invalid"}
	}
	drop(all, names)
	text, err := json.Marshal(all)
	return string(text), err
}

func drop(value any, names []string) {
	switch value := value.(type) {
	case map[string]any:
		maps.DeleteFunc(value, func(name string, _ any) bool {
			return slices.ContainsFunc(names, func(one string) bool { return strings.EqualFold(one, name) })
		})
		for _, inner := range value {
			drop(inner, names)
		}
	case []any:
		for _, inner := range value {
			drop(inner, names)
		}
	}
}
