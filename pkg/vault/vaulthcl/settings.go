package vaulthcl

import (
	"regexp"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
)

// Settings returns the values of a setting at any depth, in order, with lists flattened. A text that is not valid HCL,
// such as a script that writes the configuration, is searched line by line.
func Settings(text, name string) []string {
	return settings(text, name, func(root *ast.ObjectList) []*ast.ObjectItem { return Find(root, name) })
}

// TopSettings is like [Settings] for a setting of the top level, which Vault ignores inside a block.
func TopSettings(text, name string) []string {
	return settings(text, name, func(root *ast.ObjectList) []*ast.ObjectItem { return root.Filter(name).Elem().Items })
}

func settings(text, name string, find func(*ast.ObjectList) []*ast.ObjectItem) []string {
	if !strings.Contains(strings.ToLower(text), strings.ToLower(name)) {
		return nil
	}
	var values []string
	err := Read(text, func(root *ast.ObjectList) error {
		for _, item := range find(root) {
			values = append(values, literals(item.Val)...)
		}
		return nil
	})
	if err != nil {
		return settingsInLines(text, name)
	}
	return values
}

// literals returns the text of a literal, or of each literal in a list.
func literals(value ast.Node) []string {
	switch value := value.(type) {
	case *ast.LiteralType:
		return []string{strings.Trim(value.Token.Text, `"`)}
	case *ast.ListType:
		var all []string
		for _, entry := range value.List {
			all = append(all, literals(entry)...)
		}
		return all
	}
	return nil
}

// settingsInLines finds a setting at the start of a line or block, or after a comma, which excludes comments. It skips
// values with script variables.
func settingsInLines(text, name string) []string {
	line := regexp.MustCompile(`(?im)(?:^|[{,])[ \t]*"?` + regexp.QuoteMeta(name) + `"?[ \t]*[=:][ \t]*(?:"([^"\n]*)"|([\w./:+-]+))`)
	var values []string
	for _, match := range line.FindAllStringSubmatch(text, -1) {
		if value := match[1] + match[2]; !strings.Contains(value, "$") {
			values = append(values, value)
		}
	}
	return values
}
