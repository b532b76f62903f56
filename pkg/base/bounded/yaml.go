package bounded

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Format describes one kind of YAML file that users write. T is built from structs with json or yaml tags, slices,
// maps with string keys, pointers, strings, ints and bools.
//
// All formats follow the same rules. Field names match in any case, and unknown fields are errors. A string is read as
// written, so 1.30 stays "1.30". Several documents are read as one. Input that has no effect is logged as a warning.
// Errors are one line with the file, the line and the field, and never repeat a token or an unseal key.
type Format[T any] struct {
	// Name is what messages call the file, such as "target file".
	Name string
	// Example is a short, valid file on one line, for a file with the wrong overall structure.
	Example string
	// Identity lists the top-level fields that select a Vault or control a safety guard. They are rejected if they are
	// ambiguous: set in a later document, or twice with different capitalization. One without a value is a warning.
	Identity []string
	// Strict rejects a second document, and a repeated field, whatever they contain. Other formats have to keep
	// loading such files, because released versions accepted them.
	Strict bool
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
	file := Source{name: name, text: strings.Split(text, "\n")}
	documents, broken := file.documents(text)
	if broken != nil && (len(documents) == 0 || f.Strict || len(f.Identity) > 0) {
		return value, nil, broken
	}
	if err := f.checkLater(&file, documents); err != nil {
		return value, nil, err
	}
	if broken == nil {
		value, warnings, broken = f.decode(file, documents)
		if broken == nil || len(documents) < 2 {
			return value, warnings, broken
		}
	}
	// Released versions read only the first document, so an error in a later one must not reject the file.
	if value, warnings, err = f.decode(file, documents[:1]); err != nil {
		return value, nil, err
	}
	return value, append(warnings, broken.Error()+"; only the first YAML document is used, and everything after its closing --- is ignored"), nil
}

// documents parses the documents that are not empty, up to the first syntax error.
func (s *Source) documents(text string) ([]*yaml.Node, error) {
	var roots []*yaml.Node
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return roots, nil
		case err != nil:
			return roots, s.syntaxError(err)
		case len(document.Content) > 0 && !isNull(document.Content[0]):
			roots = append(roots, document.Content[0])
		}
	}
}

// checkLater rejects documents after the first one that the format does not allow.
func (f Format[T]) checkLater(s *Source, documents []*yaml.Node) error {
	for _, document := range documents[min(1, len(documents)):] {
		if f.Strict {
			return s.errorAt(document.Line, "the file contains more than one YAML document: remove the --- line, or the documents after it")
		}
		if document.Kind != yaml.MappingNode {
			continue
		}
		d := decoder{Source: s}
		entries, _ := d.entries(document, "", 0) // decode reports the error
		for _, e := range entries {
			if containsFold(f.Identity, e.name) {
				return s.errorAt(e.line, "%s is in a second YAML document, which may describe another Vault: remove the --- line, or use one file for each Vault", e.name)
			}
		}
	}
	return nil
}

// decode reads the documents as one. It gets a copy of the Source, so that each attempt has its own warnings.
func (f Format[T]) decode(s Source, documents []*yaml.Node) (value T, warnings []string, err error) {
	s.lines = map[string]int{}
	d := decoder{Source: &s, example: f.Example, identity: f.Identity, strict: f.Strict}
	var none T
	if len(documents) > 0 {
		all := *documents[0]
		all.Content = slices.Clone(all.Content)
		for _, document := range documents[1:] {
			if document.Kind != all.Kind {
				return none, nil, d.mismatch(document, reflect.TypeFor[T](), "")
			}
			all.Content = append(all.Content, document.Content...)
		}
		if err := d.value(&all, reflect.ValueOf(&value).Elem(), ""); err != nil {
			return none, nil, err
		}
	} else if f.IfEmpty != "" {
		s.warnAt(0, "the file is empty, so %s: check that it is the right file", f.IfEmpty)
	}
	if f.Check != nil {
		if err := f.Check(&s, &value); err != nil {
			return none, nil, err
		}
	}
	return value, s.warnings, nil
}

func containsFold(names []string, name string) bool {
	return slices.ContainsFunc(names, func(one string) bool { return strings.EqualFold(one, name) })
}
