package ops

import (
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/clients"
)

func TestEvaluateProbes(t *testing.T) {
	for state, want := range map[clients.State]struct{ failure, warning string }{
		clients.Working: {}, clients.Broken: {failure: "probe shop: why"},
		clients.Unknown: {warning: "cannot run probe shop: why"}, clients.Pending: {warning: "cannot run probe shop: why"},
	} {
		warnings, err := evaluateProbes([]clients.Status{{Client: "probe shop", State: state, Detail: "why"}})
		expectOutcome(t, "probe", warnings, err, want.failure, want.warning)
	}
}
