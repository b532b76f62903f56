package clients

import (
	"context"
	"errors"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// ReviewerCheck is the ID of the check that reports the results of [Mount.ReviewerRisk].
const ReviewerCheck = "OPS-39"

// StoredReviewer is the cause of that check's findings, with a mount as its instance.
var StoredReviewer = conformance.Cause{
	ID: "stored-reviewer-token",
	Fix: "Configure the mount without token_reviewer_jwt, so that Vault uses the token of its own pod. " +
		"If no token of a pod is stored there, accept this finding.",
}

// ReviewerRisk returns why a restart may end all logins at the mount, or "". Vault does not return the token, so only
// the operator knows whether it is bound to a pod.
func (m Mount) ReviewerRisk() string {
	const effect = "if that token is bound to a pod, restarting the pod ends all logins there"
	switch {
	case !m.MayStoreReviewer():
		return ""
	case m.Reviewer:
		return "token_reviewer_jwt is set at auth/" + m.Path + ", and cannot be read back: " + effect
	}
	return "this Vault version does not report whether token_reviewer_jwt is set at auth/" + m.Path + ": " + effect
}

// Unseen returns the failed requests that may hide a stored reviewer token of this cluster.
func (all Mounts) Unseen() error {
	var errs []error
	for _, m := range all.All {
		errs = append(errs, m.Denied)
		if m.Denied == nil && m.Location == Elsewhere && (m.Reviewer || !m.ReviewerKnown) {
			errs = append(errs, all.Cluster.Err)
		}
	}
	return errors.Join(errs...)
}

// MountsOf reads the Kubernetes auth mounts outside of a check.
func MountsOf(ctx context.Context, t *target.Target) (Mounts, error) {
	v, err := Of(t)
	if err != nil {
		return Mounts{}, err
	}
	return v.provisionerMounts(ctx, false)
}

func (v *Vault) provisionerMounts(ctx context.Context, asAdmin bool) (Mounts, error) {
	return v.mountsWith(ctx, func(do func(*api.Client) error) error { return v.WithProvisioner(ctx, do) }, asAdmin)
}
