package vaulthcl

import (
	"slices"
	"testing"
)

func TestSettings(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"a word":           {"# a = 1\na = true\nb = \"a = 2\"", []string{"true"}},
		"in blocks, twice": {`x "y" { a = "1" } x "z" { A = 2 }`, []string{"1", "2"}},
		"a list":           {`a = ["1", "2"]`, []string{"1", "2"}},
		"JSON":             {`{"x": [{"y": {"a": "/p/q.crt"}}], "a": false}`, []string{"/p/q.crt", "false"}},
		"a block":          {`a "b" { c = 1 }`, nil},
		"a script":         {"#!/bin/sh\ncat >vault.hcl <<END\nlistener \"tcp\" { a = \"1 2\" }\n  a = /p/q.crt\n  a = \"$X\"\nEND\n# a = 3", []string{"1 2", "/p/q.crt"}},
		"YAML":             {"config:\n  a: true\n  aa: false\n", []string{"true"}},
		"no such setting":  {"if [ $X ]; then echo b; fi", nil},
	} {
		if got := Settings(c.text, "a"); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestTopSettings(t *testing.T) {
	for name, c := range map[string]struct {
		text string
		want []string
	}{
		"twice":             {"a = [\"x\"]\nA = \"y\"", []string{"x", "y"}},
		"in a block":        {`b "c" { a = 1 d { a = 2 } } a = 3`, []string{"3"}},
		"braces in strings": {`b = "{" a = "}"`, []string{"}"}},
		"in comments":       {"# a = 1\n/* a = 2\n*/ b = 1 // a = 3", nil},
		"JSON":              {`{"b": {"c": {"a": "x"}}, "d": [{"a": ["y"]}], "a": "z"}`, []string{"z"}},
		"a script":          {"#!/bin/sh\ncat >vault.hcl <<END\na = 1\nEND", []string{"1"}},
	} {
		if got := TopSettings(c.text, "a"); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
