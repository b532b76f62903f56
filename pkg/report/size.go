package report

import (
	"fmt"
	"strings"
)

// Quantity is a part of a Vault's size.
type Quantity string

// The quantities. Leases include those of tokens. Data is the size of one pod's database, in bytes.
const (
	Policies Quantity = "policies"
	Entities Quantity = "entities"
	Aliases  Quantity = "aliases"
	Groups   Quantity = "groups"
	Tokens   Quantity = "tokens"
	Leases   Quantity = "leases"
	Data     Quantity = "data"
)

// Quantities returns all quantities in the order in which they are displayed.
func Quantities() []Quantity {
	return []Quantity{Policies, Entities, Aliases, Groups, Tokens, Leases, Data}
}

func (q Quantity) format(n int64) string {
	if q == Data {
		return fmt.Sprintf("%.1f MB", float64(n)/1e6)
	}
	return fmt.Sprint(n)
}

// Size is how much a Vault stored at the start of a run. It contains no path and no name of a stored object.
type Size struct {
	// Mounts counts the mounts of the root namespace by type, such as "kv-v2" or "auth/approle", without those that
	// every Vault has. It is nil if they are unknown.
	Mounts map[string]int64 `json:"mounts,omitzero"`
	// Counts lacks the quantities that are unknown.
	Counts map[Quantity]int64 `json:"counts,omitempty"`
	// Synthetic is set if vaultproof filled the Vault, and states what the data does not imitate.
	Synthetic string `json:"synthetic,omitempty"`
}

// TotalMounts returns the number of mounts of all types.
func (s *Size) TotalMounts() (total int64) {
	for _, n := range s.Mounts {
		total += n
	}
	return total
}

// Unknown returns the names of the parts that are unknown.
func (s *Size) Unknown() (names []string) {
	if s.Mounts == nil {
		names = append(names, "mounts")
	}
	for _, q := range Quantities() {
		if _, known := s.Counts[q]; !known {
			names = append(names, string(q))
		}
	}
	return names
}

// String returns one line, such as "mounts 12, policies 30, data 2.5 MB; unknown: leases". s may be nil.
func (s *Size) String() string {
	if s == nil || s.Mounts == nil && len(s.Counts) == 0 {
		return "unknown"
	}
	var parts []string
	if s.Mounts != nil {
		parts = append(parts, fmt.Sprintf("mounts %d", s.TotalMounts()))
	}
	for _, q := range Quantities() {
		if n, known := s.Counts[q]; known {
			parts = append(parts, string(q)+" "+q.format(n))
		}
	}
	line := strings.Join(parts, ", ")
	if unknown := s.Unknown(); len(unknown) > 0 {
		line += "; unknown: " + strings.Join(unknown, ", ")
	}
	return line
}

// mountTypes lists the mounts by type, the most frequent first.
func (s *Size) mountTypes() string {
	types := byCount(s.Mounts)
	return strings.Join(textsOf(types, func(t string) string { return fmt.Sprintf("%s %d", t, s.Mounts[t]) }), ", ")
}
