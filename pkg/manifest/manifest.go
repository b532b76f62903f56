// Package manifest reads rendered Kubernetes manifests, such as the output of helm template, and finds the Vault
// server in them:
//
//	set, err := manifest.Read(os.Stdin, "-")
//	if err != nil {
//		return err
//	}
//	vault, err := set.Vault()
//
// Every error is one sentence that includes the fix, and none repeats a value of the input.
package manifest

import (
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Set holds the objects of one or more files.
type Set struct {
	// Objects are in the order of the input. The items of a List replace the List.
	Objects []Object
	// Skipped has one sentence for each file or subdirectory of a directory that is not a rendered manifest.
	Skipped []string
}

// Object is a Kubernetes object with its position in the input. Its namespace is empty if the manifest sets none.
type Object struct {
	*unstructured.Unstructured
	// File is the path of the file, or [Stdin].
	File string
	// Line is the first line of the object, counted from 1.
	Line int
	// Template is the chart's file that Helm names in its "# Source:" comment; empty if there is none.
	Template string

	node *yaml.Node
}

// String names the object as messages do, such as "StatefulSet vault/vault".
func (o Object) String() string {
	if o.GetNamespace() == "" {
		return o.GetKind() + " " + o.GetName()
	}
	return o.GetKind() + " " + o.GetNamespace() + "/" + o.GetName()
}

// Position returns "FILE:LINE".
func (o Object) Position() string { return fmt.Sprintf("%s:%d", o.File, o.Line) }

// FieldLine returns the line of a field, or of its closest parent if the field is not set. A list item is selected by
// its index or by its name field, as in FieldLine("spec", "template", "spec", "containers", "vault", "image").
func (o Object) FieldLine(path ...string) int {
	line, node := o.Line, o.node
	for _, name := range path {
		key, value := child(node, name)
		if value == nil {
			break
		}
		line, node = key.Line, value
	}
	return line
}

// TextLine returns the line of the file that holds a line, counted from 1, of a string field. It returns the line of
// the field if the string is not a literal block (|), because only that style keeps the lines of its text.
func (o Object) TextLine(line int, path ...string) int {
	node := o.node
	for _, name := range path {
		_, node = child(node, name)
	}
	if node == nil || node.Style&yaml.LiteralStyle == 0 || line < 1 {
		return o.FieldLine(path...)
	}
	return node.Line + min(line, strings.Count(strings.TrimRight(node.Value, "\n"), "\n")+1)
}

// child returns a field of a mapping, or an item of a list, which is its own key. Both are nil if there is none.
func child(parent *yaml.Node, name string) (key, value *yaml.Node) {
	if parent == nil {
		return nil, nil
	}
	switch parent = resolved(parent); parent.Kind {
	case yaml.MappingNode:
		for i := len(parent.Content) - 2; i >= 0; i -= 2 { // the last of two equal keys takes effect
			if parent.Content[i].Value == name {
				return parent.Content[i], parent.Content[i+1]
			}
		}
	case yaml.SequenceNode:
		if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(parent.Content) {
			return parent.Content[i], parent.Content[i]
		}
		for _, item := range parent.Content {
			if resolved(item).Kind != yaml.MappingNode {
				continue
			}
			if _, named := child(item, "name"); named != nil && resolved(named).Value == name {
				return item, item
			}
		}
	}
	return nil, nil
}

func resolved(n *yaml.Node) *yaml.Node {
	if n.Alias != nil {
		return n.Alias
	}
	return n
}
