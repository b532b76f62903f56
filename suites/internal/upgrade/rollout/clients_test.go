package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

type finishedWatch struct{ err error }

func (w finishedWatch) After(context.Context, bool) error { return w.err }
func (finishedWatch) Warnings() []string                  { return []string{"one probe was not run"} }

func TestAnUpgradeFailsIfClientsStop(t *testing.T) {
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		ctx  context.Context
		err  error
		want report.Answer
	}{
		{t.Context(), nil, report.Go},
		{t.Context(), errors.New("logins stopped"), report.No},
		{interrupted, errors.New("logins stopped"), report.No},
		{interrupted, nil, report.CannotTell},
		{t.Context(), fmt.Errorf("%w: logins", clients.ErrUnverified), report.CannotTell},
	} {
		r := &Result{Answer: report.Go}
		r.judgeWatch(c.ctx, finishedWatch{c.err})
		if r.Answer != c.want || !slices.Equal(r.Notes, []string{"one probe was not run"}) {
			t.Errorf("got %s with the reasons %q and the notes %q, want %s", r.Answer, r.Reasons, r.Notes, c.want)
		}
	}
}
