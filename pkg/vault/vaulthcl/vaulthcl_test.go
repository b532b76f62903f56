package vaulthcl

import (
	"strings"
	"testing"

	"github.com/hashicorp/hcl/hcl/ast"
)

// The parser can panic, recurses for each block, and repeats its error message for each list.
func TestTextsThatCannotBeRead(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"not closed":       {`a {`, "a closing brace is missing"},
		"a large number":   {`a = 99999999999999999999`, "is not valid HCL"},
		"an odd key":       {`{"\0`, "is not valid HCL"},
		"large":            {strings.Repeat("# nothing\n", largest/10+1), "more than 1 MiB"},
		"deep":             {"a = " + strings.Repeat("[", largest/2), "more than 64 blocks or lists"},
		"deep blocks":      {strings.Repeat("a {", largest/4), "more than 64 blocks or lists"},
		"deep JSON":        {strings.Repeat(`{"a":`, largest/6), "more than 64 blocks or lists"},
		"a key of many":    {strings.Repeat("path ", 100_000), "at 1:500001, a name"},
		"brackets in text": {"a \"" + strings.Repeat("[", 1000) + "\" {}\n# " + strings.Repeat("{", 1000), ""},
		"many":             {strings.Repeat("path \"b\" { a = \"c\" }\n", 1000), ""},
	} {
		err := Read(c.text, func(root *ast.ObjectList) error {
			for _, item := range Find(root, "a") {
				if literal, ok := item.Val.(*ast.LiteralType); ok {
					_ = literal.Token.Value()
				}
			}
			return nil
		})
		if (c.want == "") != (err == nil) || err != nil && (!strings.Contains(err.Error(), c.want) || len(err.Error()) > 1000) {
			t.Errorf("%s: error %.200v, want %q", name, err, c.want)
		}
	}
}
