package report

import (
	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

// Substitution is one difference between a user's manifests and the Vault that was tested.
type Substitution struct {
	// Object is a Kubernetes object or a part of the cluster, such as "StatefulSet vault/vault".
	Object string `json:"object"`
	Change string `json:"change"`
	// NotProven is what the verdict does not cover because of the change; empty if it covers everything.
	NotProven string `json:"notProven,omitempty"`
	// ReplacesUnsealer means that the manifests have an unsealer that could not be tested, and that the user did not accept
	// that with --unseal. A run with faults is then inconclusive.
	ReplacesUnsealer bool `json:"replacesUnsealer,omitempty"`
}

// String returns the substitution as one line for a terminal.
func (s Substitution) String() string {
	line := s.Object + ": " + s.Change
	if s.NotProven != "" {
		line += ". Not proven: " + s.NotProven
	}
	// Names come from the manifests.
	return bounded.Printable(oneLine(line))
}
