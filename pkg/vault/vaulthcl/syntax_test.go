package vaulthcl

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"
)

const secret = "7315508"

func TestCheckSyntax(t *testing.T) {
	for text, want := range map[string]string{
		"a = 1\nseal \"transit\" { token = x" + secret + " }": "at 2:26, a value is missing, or a string is not in quotes",
		"a = [{ b = x" + secret + " }]":                       "a string is not in quotes",
		"a = \"b\"\nx" + secret + "\n":                        "a name is followed by neither = nor {",
		"a = \"" + secret + "\n":                              "a closing quote is missing",
		"a = \"" + secret + `\q"`:                             "invalid escape sequence",
		"a {\n":                                               "a closing brace is missing",
		"a = 1\na = " + secret:                                `at 2:1, "a" is set twice`,
		"a = 1\na = 2\nb = x" + secret:                        "at 3:5, a value is missing",
		`{"a": x` + secret + `}`:                              "at 1:14, a character is not allowed outside quotes",
		`{"a": "b", ` + secret + `}`:                          "invalid",
	} {
		err := CheckSyntax(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) || err.Duplicate != strings.Contains(want, "twice") {
			t.Errorf("%q: got %v, want %q and no value", text, err, want)
		}
	}
	if err := CheckSyntax("a { b = 1 }\na { b = 2 }"); err != nil {
		t.Errorf("two blocks: %v", err)
	}
}

func TestDecodingErrorsQuoteNoValue(t *testing.T) {
	for _, text := range []string{`a = "x` + secret + `"`, `a = "` + secret + `\U99999999"`, "a = " + strings.Repeat(secret, 4)} {
		err := Read(text, func(root *ast.ObjectList) error {
			var settings struct{ A int }
			return fmt.Errorf("decoding: %w", hcl.DecodeObject(&settings, root))
		})
		if err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: got %v, want an error without the value", text, err)
		}
	}
}

func TestRedactLog(t *testing.T) {
	for _, text := range []string{"a = x" + secret, "x" + secret + "\n"} {
		_, err := hcl.Parse(text)
		got := RedactLog(fmt.Sprintf("error loading configuration: %v\nthe next line", err))
		if !strings.Contains(err.Error(), secret) || strings.Contains(got, secret) || !strings.Contains(got, ": At ") || !strings.HasSuffix(got, "\nthe next line") {
			t.Errorf("%v became %q", err, got)
		}
	}
}

func FuzzCheckSyntax(f *testing.F) {
	for _, seed := range []string{"a = 1", `path "x" { capabilities = ["read"] }`, `{"a": [1, {"b": 2}]}`, `a = "\x"`, "a = <<E\nx\nE\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if err := CheckSyntax(text); err != nil && strings.Contains(err.Error(), "\n") {
			t.Errorf("the error has several lines: %q", err)
		}
	})
}
