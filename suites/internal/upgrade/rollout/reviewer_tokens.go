package rollout

import (
	"context"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
)

// requireLastingLogins refuses an upgrade whose restarts may end the logins at a Kubernetes auth mount.
func (u *running) requireLastingLogins(ctx context.Context) error {
	mounts, err := clients.MountsOf(ctx, u.vault.Target)
	if err != nil && !target.Denied(err) { // the watch of the clients reports a denial
		return fmt.Errorf("nothing was changed, because the Kubernetes auth mounts cannot be read: %w", err)
	}
	err = refuseStoredReviewers(mounts.All, u.result.Check.Report().Accepted)
	if err != nil && u.opts.Force {
		u.result.Overridden = append(u.result.Overridden, err.Error())
		return nil
	}
	return err
}

func refuseStoredReviewers(mounts []clients.Mount, accepted []report.Acceptance) error {
	today := &report.Report{Ended: time.Now(), Accepted: accepted}
	for _, m := range mounts {
		cause := clients.StoredReviewer.Of("auth/" + m.Path)
		acceptance, found := today.AcceptanceOf(clients.ReviewerCheck, report.Finding{Cause: cause.ID})
		if risk := m.ReviewerRisk(); risk != "" && (!found || today.Expired(acceptance)) {
			return fmt.Errorf("%s; configure the mount without token_reviewer_jwt, or accept the check %s with the cause %s "+
				"in the file of --accepted", risk, clients.ReviewerCheck, cause.ID)
		}
	}
	return nil
}
