package nextstart

import (
	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// stanzas is the parsed configuration.
type stanzas struct {
	vaulthcl.Config
	// incomplete explains why settings may be missing; nil if the configuration is complete.
	incomplete error
}

func parse(c podspec.Config) stanzas {
	all, incomplete := c.Parse()
	return stanzas{all, incomplete}
}

func (s *Start) stanzas() stanzas { return parse(s.Config()) }
