package report

import (
	"fmt"

	"github.com/vaultproof/vaultproof/pkg/base/english"
)

// UpgradeCoverage states which mounts and roles a rehearsal used on both versions.
type UpgradeCoverage struct {
	// Mounts are the secrets engines and auth methods, except for the built-in ones.
	Mounts ComparedObjects `json:"mounts"`
	// Roles are those that could be listed in the mounts that received requests.
	Roles ComparedObjects `json:"roles"`
}

// ComparedObjects counts the objects that were compared, and has the paths of the others.
type ComparedObjects struct {
	Compared    int      `json:"compared"`
	NotCompared []string `json:"notCompared,omitempty"`
	// Reasons explains each entry of NotCompared. Older reports lack it.
	Reasons map[string]string `json:"reasons,omitempty"`
}

func (o ComparedObjects) total() int { return o.Compared + len(o.NotCompared) }

// String returns a text such as "11 of 12 mounts and 38 of 40 roles compared".
func (c UpgradeCoverage) String() string { return c.counts() + " compared" }

func (c UpgradeCoverage) counts() string {
	text := fmt.Sprintf("%d of %s", c.Mounts.Compared, english.Count(c.Mounts.total(), "mount"))
	if c.Roles.total() > 0 {
		text += fmt.Sprintf(" and %d of %s", c.Roles.Compared, english.Count(c.Roles.total(), "role"))
	}
	return text
}
