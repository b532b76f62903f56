package manifest

import (
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// jsonDocuments reads a stream of JSON values as YAML nodes, and reports whether the text is one. The YAML parser
// rejects some valid JSON: consecutive values, as jq prints them, and escaped surrogate pairs.
func jsonDocuments(text string) ([]*yaml.Node, bool) {
	if start := strings.TrimSpace(text); start == "" || start[0] != '{' && start[0] != '[' {
		return nil, false
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	open := []*yaml.Node{{}}
	for line, counted := 1, int64(0); ; {
		token, err := decoder.Token()
		if err != nil || len(open) > maxDepth {
			return open[0].Content, errors.Is(err, io.EOF) && len(open) == 1
		}
		line += strings.Count(text[counted:decoder.InputOffset()], "\n")
		counted = decoder.InputOffset()
		parent, node := open[len(open)-1], &yaml.Node{Kind: yaml.ScalarNode, Line: line}
		switch token := token.(type) {
		case json.Delim:
			switch token {
			case '{':
				node.Kind, open = yaml.MappingNode, append(open, node)
			case '[':
				node.Kind, open = yaml.SequenceNode, append(open, node)
			default:
				open = open[:len(open)-1]
				continue
			}
		case string:
			node.Tag, node.Style, node.Value = "!!str", yaml.DoubleQuotedStyle, token
		case json.Number:
			node.Tag, node.Value = "!!int", token.String()
			if _, err := token.Int64(); err != nil {
				node.Tag = "!!float"
			}
		case bool:
			node.Tag, node.Value = "!!bool", strconv.FormatBool(token)
		default:
			node.Tag, node.Value = "!!null", "null"
		}
		parent.Content = append(parent.Content, node)
	}
}
