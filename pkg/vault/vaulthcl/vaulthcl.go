// Package vaulthcl parses and edits Vault's configuration and policies. HCL and JSON give the same model: [Parse]
// returns a file as a [Block], and [Config] merges the files of a server.
// Not intended for use outside vaultproof.
package vaulthcl

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"
)

// Read parses a text and calls use with its settings and blocks. It accepts a duplicate setting, as older versions of
// Vault do. The parser panics at some escapes and numbers, sometimes only when use reads the value; Read returns that
// as an error. No error quotes a value, provided that use wraps the errors of the decoder with %w.
func Read(text string, use func(*ast.ObjectList) error) (err error) {
	defer func() {
		if recover() != nil {
			err = &SyntaxError{Problem: "a number or an escape sequence is not valid HCL"}
		} else if _, quotes := errors.AsType[*strconv.NumError](err); quotes {
			err = errors.New("a setting that must be a number or a boolean has another value")
		}
	}()
	if err := CheckSize(text); err != nil {
		return err
	}
	var root ast.Node
	if err := hcl.Decode(&root, text); err != nil {
		return syntaxError(err)
	}
	list, ok := root.(*ast.ObjectList)
	if !ok {
		return errors.New("it has no settings")
	}
	return use(list)
}

func ignore(*ast.ObjectList) error { return nil }

// Find returns the settings and blocks with one of the names, in order and at any depth. It does not descend into a
// match. Call it only within Read.
func Find(root *ast.ObjectList, names ...string) []*ast.ObjectItem {
	var found []*ast.ObjectItem
	ast.Walk(root, func(node ast.Node) (ast.Node, bool) {
		item, ok := node.(*ast.ObjectItem)
		if !ok || !isNamed(item, names) {
			return node, true
		}
		found = append(found, item)
		return node, false
	})
	return found
}

// isNamed reports whether an item has one of the names. In HCL, a block's first key is its name and the others are
// its labels. In JSON, nested objects may be flattened into one item with all their keys.
func isNamed(item *ast.ObjectItem, names []string) bool {
	return slices.ContainsFunc(item.Keys, func(key *ast.ObjectKey) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, fmt.Sprint(key.Token.Value())) })
	})
}
