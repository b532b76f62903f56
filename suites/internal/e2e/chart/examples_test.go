//go:build e2e

package chart

import (
	"testing"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// TestInjectorExample follows the only Example of a check that is a set of values. Package failedrequests has the others.
func TestInjectorExample(t *testing.T) {
	g := NewWithT(t)
	example := conformance.Registered().Lookup("OPS-29").Check.Remediation.Example
	before := causes(runLint(t, files(t, raft)...))
	g.Expect(before).To(ContainElement("OPS-29"))
	g.Expect(causes(runLint(t, files(t, raft, example)...))).To(ConsistOf(without(before, []string{"OPS-29"})))
}
