package vaulthcl

import (
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"
)

// Rule is a path block of an ACL policy.
type Rule struct {
	// Path has no leading slash, which Vault ignores.
	Path string `hcl:"-"`
	// Capabilities includes those of the deprecated field policy.
	Capabilities      []string         `hcl:"capabilities"`
	LegacyPolicy      string           `hcl:"policy"`
	AllowedParameters map[string][]any `hcl:"allowed_parameters"`
	// Conditional means that the rule restricts parameters or requires an approval.
	Conditional bool `hcl:"-"`
}

// legacyCapabilities translates the deprecated policy field of a rule.
var legacyCapabilities = map[string][]string{
	"deny":  {"deny"},
	"read":  {"read", "list"},
	"write": {"create", "read", "update", "delete", "list"},
	"sudo":  {"create", "read", "update", "delete", "list", "sudo"},
}

// ParsePolicy returns the rules of an ACL policy, in order.
func ParsePolicy(text string) (rules []Rule, err error) {
	err = Read(text, func(root *ast.ObjectList) error {
		for _, item := range root.Filter("path").Items {
			if len(item.Keys) == 0 {
				return errors.New("a path has no name")
			}
			var rule Rule
			path, _ := item.Keys[0].Token.Value().(string)
			if err := hcl.DecodeObject(&rule, item.Val); err != nil {
				return fmt.Errorf("decoding the rule for path %s: %w", path, err)
			}
			block := &ast.ObjectList{Items: []*ast.ObjectItem{item}}
			rule.Path = strings.TrimPrefix(path, "/")
			rule.Capabilities = append(rule.Capabilities, legacyCapabilities[rule.LegacyPolicy]...)
			rule.Conditional = len(Find(block, "allowed_parameters", "denied_parameters", "control_group", "mfa_methods")) > 0
			rules = append(rules, rule)
		}
		return nil
	})
	return rules, err
}

// MatchesPath reports whether the path of a rule applies to a request. + matches one segment, and * at the end anything.
func MatchesPath(pattern, path string) bool {
	pattern, prefix := strings.CutSuffix(pattern, "*")
	for {
		want, patternRest, morePattern := strings.Cut(pattern, "/")
		got, pathRest, morePath := strings.Cut(path, "/")
		switch {
		case !morePattern && prefix:
			return strings.HasPrefix(got, want)
		case want != "+" && want != got || morePattern != morePath:
			return false
		case !morePattern:
			return true
		}
		pattern, path = patternRest, pathRest
	}
}
