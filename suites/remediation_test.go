package suites

import (
	"strings"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

// maxProblemLength keeps the headline of a finding on one line of a terminal, after its check ID.
const maxProblemLength = 80

func TestEveryCheckHasARemediation(t *testing.T) {
	for _, c := range conformance.Checks() {
		switch r := c.Remediation; {
		case r.Risk == 0 || r.Problem == "" || r.Impact == "" || r.Fix == "":
			t.Errorf("%s: set Risk, Problem, Impact and Fix in the check's Remediation", c.ID)
		case len(r.Problem) > maxProblemLength || strings.HasSuffix(r.Problem, "."):
			t.Errorf("%s: Problem must be a headline of at most %d characters without a period: %q", c.ID, maxProblemLength, r.Problem)
		case !strings.HasSuffix(r.Impact, ".") || !strings.HasSuffix(r.Fix, "."):
			t.Errorf("%s: Impact and Fix must be sentences that end with a period", c.ID)
		}
	}
}

func TestEveryCheckHasATitleThatFitsItsLine(t *testing.T) {
	for _, c := range conformance.Checks() {
		if c.Title == "" || len(c.Title) > 56 {
			t.Errorf("%s: set a Title of at most 56 characters, not %q", c.ID, c.Title)
		}
	}
}
