package rollout

import (
	"context"
	"errors"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// clientWatch is a [clients.Watch].
type clientWatch interface {
	After(ctx context.Context, podsReplaced bool) error
	Warnings() []string
}

// watchClients records which of Vault's own clients work. Call the function that it returns after the upgrade, and
// before the load stops: that removes what the tests created.
func (r *Result) watchClients(ctx context.Context, v *measure.Vault, load *measure.Load, testLogins bool, logf func(string, ...any)) (verify func()) {
	watch, err := clients.NewWatch(ctx, v.Target, load.Faults(), testLogins)
	if err != nil {
		r.Object(report.CannotTell,
			"not all clients are verified after the upgrade, because the search for them failed: "+errortext.Why(err))
	}
	if watch == nil {
		return func() {}
	}
	working := watch.Before(ctx)
	for _, warning := range watch.Warnings() {
		logf("%s", warning)
		r.Notes = append(r.Notes, warning)
	}
	return func() {
		if working {
			logf("verifying that the clients that worked before the upgrade still work")
			r.judgeWatch(ctx, watch)
		}
	}
}

// judgeWatch fails the upgrade if clients stopped working, and makes it inconclusive if they could not be tested.
func (r *Result) judgeWatch(ctx context.Context, watch clientWatch) {
	if err := watch.After(ctx, true); errors.Is(err, clients.ErrUnverified) {
		r.Object(report.CannotTell, err.Error())
	} else if err != nil {
		r.Object(report.No, err.Error())
	} else if ctx.Err() != nil {
		r.Object(report.CannotTell, "the command was interrupted before it had verified the clients")
	}
	r.Notes = append(r.Notes, watch.Warnings()...)
}
