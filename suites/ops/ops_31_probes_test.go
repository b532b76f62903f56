package ops

import (
	"errors"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

func TestEvaluateProbes(t *testing.T) {
	for state, want := range map[clients.State]struct{ defects, gaps int }{
		clients.Working: {}, clients.Broken: {defects: 1}, clients.Unknown: {gaps: 1}, clients.Pending: {gaps: 1},
	} {
		got := evaluateProbes([]clients.Status{{Client: "probe shop", State: state, Detail: "why"}})
		if len(got.Defects) != want.defects || len(got.Gaps) != want.gaps || len(got.Warnings) > 0 {
			t.Errorf("state %d: got %+v, want %+v", state, got, want)
		}
	}
	login := evaluateProbes([]clients.Status{{Client: "probe shop", Detail: clients.ErrLoginProbe.Error()}})
	if len(login.Gaps) != 1 || !errors.Is(login.Gaps[0].Err, target.ErrReadOnly) {
		t.Errorf("a login in a read-only run: got %+v, want a gap that an audit excuses", login)
	}
}
