package manifest

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// position locates a field or a list item. Objects keep positions instead of the parser's nodes, which take ten times
// as much memory.
type position struct {
	// name is the key of a field, or the name field of a list item.
	name string
	line int
	// content is nil for a scalar other than a literal block.
	content *content
}

// content locates the parts of a value.
type content struct {
	list     bool
	children []position
	// start is the line of the | that starts a literal block, and lines is the length of its text.
	start, lines int
}

// contentOf requires a node that [parser.value] has accepted, because it expands aliases without a limit.
func contentOf(n *yaml.Node) *content {
	switch n = resolved(n); {
	case n.Kind == yaml.MappingNode:
		c := &content{children: make([]position, 0, len(n.Content)/2)}
		for pair := range slices.Chunk(n.Content, 2) {
			c.children = append(c.children, position{resolved(pair[0]).Value, pair[0].Line, contentOf(pair[1])})
		}
		return c
	case n.Kind == yaml.SequenceNode:
		c := &content{list: true, children: make([]position, 0, len(n.Content))}
		for _, item := range n.Content {
			c.children = append(c.children, position{field(item, "name"), item.Line, contentOf(item)})
		}
		return c
	case n.Style&yaml.LiteralStyle != 0:
		return &content{start: n.Line, lines: strings.Count(strings.TrimRight(n.Value, "\n"), "\n") + 1}
	}
	return nil
}

// child returns a field by its key, or a list item by its index or its name.
func (c *content) child(name string) (position, bool) {
	if c == nil {
		return position{}, false
	}
	if i, err := strconv.Atoi(name); c.list && err == nil && i >= 0 && i < len(c.children) {
		return c.children[i], true
	}
	children := slices.Backward(c.children) // the last of two equal keys takes effect
	if c.list {
		children = slices.All(c.children)
	}
	for _, child := range children {
		if child.name == name {
			return child, true
		}
	}
	return position{}, false
}

// locate returns the position of a field, or of its closest parent and false if the field is not set.
func (o Object) locate(path []string) (position, bool) {
	at := position{line: o.Line}
	if o.source != nil {
		at.content = o.source.content
	}
	for _, name := range path {
		child, found := at.content.child(name)
		if !found {
			return at, false
		}
		at = child
	}
	return at, true
}

// FieldLine returns the line of a field, or of its closest parent if the field is not set. A list item is selected by
// its index or by its name field, as in FieldLine("spec", "template", "spec", "containers", "vault", "image").
func (o Object) FieldLine(path ...string) int {
	at, _ := o.locate(path)
	return at.line
}

// TextLine returns the line of the file that holds a line, counted from 1, of a string field. It returns the line of
// the field if the string is not a literal block (|), because only that style keeps the lines of its text.
func (o Object) TextLine(line int, path ...string) int {
	at, found := o.locate(path)
	if !found || at.content == nil || at.content.lines == 0 || line < 1 {
		return at.line
	}
	return at.content.start + min(line, at.content.lines)
}

// FieldAt is the reverse of [Object.FieldLine] and [Object.TextLine]. It returns the path of the first field on a
// line, with list items by index, and the line within that field's literal block; 0 if the line is not in one.
func (o Object) FieldAt(line int) (path []string, inText int) {
	if o.source == nil {
		return nil, 0
	}
	for c := o.source.content; c != nil; {
		if c.lines > 0 {
			return path, max(0, line-c.start)
		}
		i := slices.IndexFunc(c.children, func(child position) bool { return child.line >= line })
		if i < 0 {
			i = len(c.children)
		}
		if i == len(c.children) || c.children[i].line > line {
			i--
		}
		if i < 0 {
			break
		}
		name := c.children[i].name
		if c.list {
			name = strconv.Itoa(i)
		}
		path = append(path, name)
		if !c.list && c.children[i].line == line {
			break
		}
		c = c.children[i].content
	}
	return path, 0
}
