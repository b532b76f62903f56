package vaulthcl

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/hcl/ast"
)

// Attributes are scalar settings by lowercase name. Numbers and booleans are strings too, because Vault accepts them
// with and without quotes. The values may be credentials.
type Attributes map[string]string

// Enabled reports whether a setting is true in a spelling that Vault accepts, such as true, "true" or 1.
func (a Attributes) Enabled(name string) bool {
	enabled, _ := strconv.ParseBool(a[name])
	return enabled
}

// File identifies the origin of a text.
type File struct {
	// Name is used in messages. Path is the location in the container, if it is known.
	Name, Path string
	// Order is the position of the --config flag that loads the file. The files of a directory share it.
	Order int
}

// Block is a stanza such as storage "raft", a nested block such as retry_join, or the top level of a file.
type Block struct {
	// Name (storage) and Type (raft) are lowercase. Both are empty for the top level.
	Name, Type string
	// Label is the first label in its original case, such as the path of a policy rule.
	Label string
	Attributes
	Lists  map[string][]string
	Blocks Blocks

	File File
	// Line is where the block starts, and Lines is where each of its settings and blocks last occurs.
	Line  int
	Lines map[string]int
	// body is the offset after the opening brace. The parser reports it only for HCL.
	body int
}

// Parse returns the top level of an HCL or JSON text. Of duplicate settings, the last one applies. No error quotes a
// value.
func Parse(file File, text string) (root Block, err error) {
	err = Read(text, func(list *ast.ObjectList) error {
		root = newBlock(file, list)
		return nil
	})
	return root, err
}

func newBlock(file File, list *ast.ObjectList) Block {
	b := Block{File: file, Attributes: Attributes{}, Lists: map[string][]string{}, Lines: map[string]int{}}
	for _, item := range list.Items {
		if len(item.Keys) == 0 {
			continue
		}
		name := strings.ToLower(fmt.Sprint(item.Keys[0].Token.Value()))
		b.Lines[name] = cmp.Or(item.Pos().Line, item.Assign.Line) // in JSON, only the colon has a position
		if literal, ok := item.Val.(*ast.LiteralType); ok {
			b.Attributes[name] = fmt.Sprint(literal.Token.Value())
		} else {
			b.add(name, item.Keys[1:], item.Val)
		}
	}
	return b
}

// add appends a block or the entries of a list. A list of objects is equivalent to a repeated block.
func (b *Block) add(name string, labels []*ast.ObjectKey, value ast.Node) {
	switch value := value.(type) {
	case *ast.LiteralType:
		b.Lists[name] = append(b.Lists[name], fmt.Sprint(value.Token.Value()))
	case *ast.ListType:
		for _, entry := range value.List {
			b.add(name, labels, entry)
		}
	case *ast.ObjectType:
		nested := newBlock(b.File, value.List)
		if len(labels) > 0 {
			nested.Label = fmt.Sprint(labels[0].Token.Value())
		}
		nested.Name, nested.Type = name, strings.ToLower(nested.Label)
		nested.Line, nested.body = b.Lines[name], value.Lbrace.Offset+1
		b.Blocks = append(b.Blocks, nested)
	}
}

// String returns the header, such as storage "raft". It contains no values, so it is safe in messages.
func (b Block) String() string {
	if b.Type == "" {
		return b.Name
	}
	return fmt.Sprintf("%s %q", b.Name, b.Type)
}

// Has reports whether a parsed block directly contains a setting or a block with this name.
func (b Block) Has(name string) bool {
	_, found := b.Lines[name]
	return found
}

// Contains is like Has, but searches at any depth.
func (b Block) Contains(name string) bool {
	return b.Has(name) || slices.ContainsFunc(b.Blocks, func(nested Block) bool { return nested.Contains(name) })
}

// Blocks are in the order of their files and lines.
type Blocks []Block

// Where returns the blocks that satisfy a condition.
func (all Blocks) Where(keep func(Block) bool) Blocks {
	return slices.DeleteFunc(slices.Clone(all), func(b Block) bool { return !keep(b) })
}

// Named returns the blocks with one of the names.
func (all Blocks) Named(names ...string) Blocks {
	return all.Where(func(b Block) bool { return slices.Contains(names, b.Name) })
}

// OfType returns the blocks of a type.
func (all Blocks) OfType(kind string) Blocks {
	return all.Where(func(b Block) bool { return b.Type == kind })
}

// Last returns the block that overrides the others. It returns an empty block and false if the list is empty.
func (all Blocks) Last() (Block, bool) {
	if len(all) == 0 {
		return Block{}, false
	}
	return all[len(all)-1], true
}
