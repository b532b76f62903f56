package bounded

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Format describes one kind of YAML file that users write. T is built from structs with json or yaml tags, slices,
// maps with string keys, pointers, strings, ints and bools.
//
// All formats follow the same rules. Field names match in any case, and unknown fields are errors. A string is read as
// written, so 1.30 stays "1.30". Several documents are read as one, and a mistake in any of them is an error.
// Errors are one line with the file, the line and the field, and never repeat a token or an unseal key.
type Format[T any] struct {
	// Name is what messages call the file, such as "target file".
	Name string
	// Example is a short, valid file on one line, for a file with the wrong overall structure.
	Example string
	// IfEmpty says what applies if the file has no content, which is then a warning. It is optional.
	IfEmpty string
	// Rewrite turns a common spelling that is not valid YAML into one that is, within its line. It is optional.
	Rewrite func(text string) string
	// Check validates the decoded value, and may normalize it. It is optional.
	Check func(*Source, *T) error
}

// Load reads the file at path and logs its warnings.
func (f Format[T]) Load(path string) (T, error) {
	content, err := ReadFile(path, LargestText)
	if err != nil {
		var none T
		return none, fmt.Errorf("cannot read the %s: %w", f.Name, err)
	}
	value, warnings, err := f.Parse(path, content)
	for _, warning := range warnings {
		Warn(warning)
	}
	return value, err
}

// Parse decodes the content of a file. The path is only used in messages.
func (f Format[T]) Parse(path string, content []byte) (value T, warnings []string, err error) {
	name := f.Name + " " + path
	text, err := Text(content)
	if err != nil {
		return value, nil, fmt.Errorf("%s: %w", name, err)
	}
	if f.Rewrite != nil {
		text = f.Rewrite(text)
	}
	file := Source{name: name, text: strings.Split(text, "\n"), lines: map[string]int{}, blank: map[string]bool{}}
	if err := f.decode(&file, text, &value); err != nil {
		var none T
		return none, nil, err
	}
	return value, file.warnings, nil
}

// documents parses the documents that are not empty.
func (s *Source) documents(text string) ([]*yaml.Node, error) {
	var roots []*yaml.Node
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return roots, nil
		case err != nil:
			return nil, s.syntaxError(err)
		case len(document.Content) > 0 && !isNull(document.Content[0]):
			roots = append(roots, document.Content[0])
		}
	}
}

// decode reads the documents as one.
func (f Format[T]) decode(s *Source, text string, value *T) error {
	documents, err := s.documents(text)
	if err != nil {
		return err
	}
	d := decoder{Source: s, example: f.Example}
	if len(documents) > 0 {
		all := yaml.Node{Kind: yaml.MappingNode, Line: documents[0].Line}
		if reflect.TypeFor[T]().Kind() == reflect.Slice {
			all.Kind = yaml.SequenceNode
		}
		for i, document := range documents {
			if document.Kind != all.Kind {
				return d.mismatch(document, reflect.TypeFor[T](), "")
			}
			if i == 1 {
				s.secondDocument = document.Line
			}
			all.Content = append(all.Content, document.Content...)
		}
		if err := d.value(&all, reflect.ValueOf(value).Elem(), ""); err != nil {
			return err
		}
	} else if f.IfEmpty != "" {
		s.warnAt(0, "the file is empty, so %s: check that it is the right file", f.IfEmpty)
	}
	if f.Check == nil {
		return nil
	}
	return f.Check(s, value)
}
