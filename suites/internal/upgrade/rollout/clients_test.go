package rollout

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

type finishedWatch struct{ err error }

func (w finishedWatch) After(context.Context, bool) error { return w.err }
func (finishedWatch) Warnings() []string                  { return []string{"one probe was not run"} }

func TestAnUpgradeFailsIfClientsStop(t *testing.T) {
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for want, c := range map[upgrade.Answer]struct {
		ctx context.Context
		err error
	}{upgrade.Go: {t.Context(), nil}, upgrade.No: {t.Context(), errors.New("logins stopped")}, upgrade.Unsure: {interrupted, nil}} {
		r := &Result{Answer: upgrade.Go}
		r.judgeWatch(c.ctx, finishedWatch{c.err})
		if r.Answer != want || !slices.Equal(r.Notes, []string{"one probe was not run"}) {
			t.Errorf("got %s with the reasons %q and the notes %q, want %s", r.Answer, r.Reasons, r.Notes, want)
		}
	}
}
