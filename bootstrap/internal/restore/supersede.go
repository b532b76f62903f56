package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/takeover"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

// readClaim reads the claim once.
func (r *restore) readClaim(ctx context.Context) takeover.Claim {
	if r.claim == nil {
		r.progress.now("reading which other Vaults have these keys")
		r.claim = new(takeover.ReadClaim(ctx, r.ring, r.named))
	}
	return *r.claim
}

// supersedes reports whether this deployment can replace another one.
func (r *restore) supersedes() bool { return !r.user.Copy && r.user.Holder != "" }

// checkEarly saves the download if the request omits a name that the claim has.
func (r *restore) checkEarly(ctx context.Context) error {
	if r.unidentified != nil && !r.user.Copy {
		return r.checkUnidentified(ctx)
	}
	if !r.supersedes() {
		return nil
	}
	claim := r.readClaim(ctx)
	if claim.Unread != nil || len(claim.History.Gaps()) > 0 {
		return nil // only the snapshot can name the lost Vault
	}
	_, err := r.user.Check(claim.History, nil, keys.Request{Restore: true, Named: r.named})
	return refused(err)
}

// checkUnidentified refuses a deployment without a name, which could serve next to another one without stopping it.
// Outside Kubernetes, the claim has no names either.
func (r *restore) checkUnidentified(ctx context.Context) error {
	claim := r.readClaim(ctx)
	if claim.Unread == nil && claim.History.Initial().Deployment() == "" {
		return nil
	}
	return fmt.Errorf("nothing was restored: cannot determine whether this deployment replaces another Vault; mount its "+
		"service account token, or set --kube-token-file: %w", errors.Join(r.unidentified, claim.Unread))
}

// beginTakeOver verifies that the restore names each Vault that it replaces.
func (r *restore) beginTakeOver(ctx context.Context, s *staged) error {
	if !r.supersedes() {
		return nil
	}
	request := keys.Request{At: time.Now(), Restore: true, Named: r.named, Series: snapshot.Named(s.name).Cluster}
	return refused(takeover.Begin(r.user, r.readClaim(ctx), r.dir, request))
}

func (r *restore) finishTakeOver(ctx context.Context) error {
	if !r.supersedes() {
		return nil
	}
	_, err := takeover.FinishOrDefer(ctx, r.user, r.readClaim(ctx), r.dir, r.log)
	if err != nil {
		return fmt.Errorf("the snapshot is restored, but another Vault can still serve (see /status): %w", err)
	}
	return nil
}

func refused(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("nothing was restored: %w. To restore next to a running Vault, deploy a copy with "+
		"`vaultproof deploy --for-restore --copy`", err)
}
