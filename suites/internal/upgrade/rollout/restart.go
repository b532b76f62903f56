package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

const (
	// failoverBudget is the default outage budget of a Vault that fails over to a standby.
	failoverBudget = 8 * time.Second
	// restartBudget is the default for a Vault that is down until the replaced pod has pulled its image and is unsealed.
	restartBudget = 2 * time.Minute
)

// failsOver reports whether Vault serves while a pod is replaced. One of two Raft servers is not a quorum.
func failsOver(traits target.Traits) bool {
	return !traits.Standalone && (traits.Replicas > 2 || traits.Replicas == 2 && !traits.Raft())
}

// outageBudget is the given budget, or the default for this Vault if that is 0.
func outageBudget(given time.Duration, traits target.Traits) time.Duration {
	switch {
	case given > 0:
		return given
	case failsOver(traits):
		return failoverBudget + traits.ReadinessDelay
	}
	return restartBudget + traits.UnsealEvery
}

// requireUnsealer returns an error unless something unseals a replaced pod in time. It accepts a script or a sidecar
// that was only inferred: if that fails, the upgrade stops at the first standby.
func (u *running) requireUnsealer(ctx context.Context, traits target.Traits) error {
	if traits.UnsealEvery > 0 && traits.UnsealEvery >= u.opts.PodTimeout {
		return fmt.Errorf("%s unseals pods only every %s: set --pod-timeout to a longer time than that", traits.Unsealer, traits.UnsealEvery)
	}
	if defects := nextstart.UnsealerDefects(ctx, u.vault.Target, traits, timeline.New(nil)); len(defects) > 0 {
		return fmt.Errorf("%s. %s", defects[0], defects[0].Cause.Fix)
	}
	if traits.Unsealing == target.UnsealInferred {
		u.vault.RelyOn(traits.Unsealer)
		if failsOver(traits) {
			u.opts.Logf("replaced pods are expected to be unsealed by %s; the first standby confirms that", traits.Unsealer)
		} else {
			u.opts.Logf("replaced pods are expected to be unsealed by %s; there is no standby to confirm that on, so have the unseal keys ready", traits.Unsealer)
		}
	}
	if _, err := u.vault.Unsealer(ctx); err != nil {
		return fmt.Errorf("a replaced pod might remain sealed: %w", err)
	}
	return nil
}

// requireDurableData returns an error if a replaced pod loses data that no quorum of other pods can restore.
func (u *running) requireDurableData(ctx context.Context, traits target.Traits) error {
	if failsOver(traits) && (traits.Raft() || !traits.DataInPods()) {
		return nil
	}
	pods, err := u.vault.Pods(ctx)
	if err != nil {
		return err
	}
	why, err := u.vault.DataLossReason(ctx, traits, pods)
	switch unseen := errors.Is(err, target.ErrDataUnseen); {
	case unseen && u.opts.Force:
		u.result.Overridden = append(u.result.Overridden, err.Error())
	case unseen:
		return fmt.Errorf("replacing a pod might destroy Vault's data: %w, or pass --force if the data is on a PVC", err)
	case err != nil:
		return err
	case why != "":
		return errors.New("replacing a pod would destroy Vault's data: " + why)
	}
	if !failsOver(traits) {
		u.opts.Logf("this Vault cannot fail over, so it is unavailable while a pod is replaced; the outage budget is %s", u.opts.Outage)
	}
	return nil
}

// requireLastingLogins refuses an upgrade whose restarts may end the logins at a Kubernetes auth mount.
func (u *running) requireLastingLogins(ctx context.Context) error {
	mounts, err := clients.MountsOf(ctx, u.vault.Target)
	if err != nil && !target.Denied(err) {
		return fmt.Errorf("nothing was changed, because the Kubernetes auth mounts cannot be read: %w", err)
	}
	err = cmp.Or(err, mounts.Unseen())
	if err != nil {
		err = fmt.Errorf("a restart may end the logins at a Kubernetes auth mount that cannot be read: %w; "+
			"add read on its config to the policy of `vaultproof setup upgrade --policy`, or pass --force", err)
	}
	err = cmp.Or(refuseStoredReviewers(mounts.All, u.result.Check.Report().Accepted), err)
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
