package nextstart

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// stanzas is the parsed configuration.
type stanzas struct {
	vaulthcl.Config
	// incomplete explains why settings may be missing; nil if the configuration is complete.
	incomplete error
}

func (c Config) stanzas() stanzas {
	all := stanzas{incomplete: c.Incomplete}
	for _, f := range slices.Concat(c.Files, c.Scripted) {
		if root, err := vaulthcl.Parse(vaulthcl.File{Name: f.Name(), Path: f.Path, Order: f.order}, string(f.Data)); err == nil {
			all.Add(root)
		} else if f.writer == "" {
			all.incomplete = fmt.Errorf("%s is not valid HCL or JSON", f.Name())
		}
	}
	return all
}

// placeholder matches what start scripts and template engines replace, such as HOSTNAME in HashiCorp's chart.
var placeholder = regexp.MustCompile(`[$<{%@]|__|[A-Z][A-Z_]{3,}`)

// literal reports whether Vault gets a value as it is written.
func literal(value string) bool { return !placeholder.MatchString(value) }
