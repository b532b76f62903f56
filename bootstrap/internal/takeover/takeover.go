// Package takeover lets only one Vault serve from one set of data.
//
// A restore into another deployment, or the command "bootstrap take-over", signs the initialization claim as
// superseding the Vaults that the operator has named (keys.User.Supersede). Silence never stands in for a name.
//
// Every sidecar watches the claim. It stops a Vault that is superseded, answers when data starts under a new name, and
// warns while another Vault may serve. Only a signature that it has read stops a Vault or keeps one sealed.
package takeover

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
)

// Claim is the result of reading the claim for a command.
type Claim struct {
	History keys.History
	Unread  error
}

// ReadClaim retries a failed read. It gives up sooner if the operator has named a Vault, as during a regional outage.
func ReadClaim(ctx context.Context, ring *keys.Ring, named []string) (c Claim) {
	wait := keys.WatchInterval
	if len(named) > 0 {
		wait /= 4
	}
	for deadline := time.Now().Add(wait); ; delay.Sleep(ctx, keys.WatchInterval/10) {
		c.History, c.Unread = ring.ReadAll(ctx)
		if c.Unread == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return c
		}
	}
}

// Begin verifies that a request names every other Vault that may serve, and saves it for Finish. It stops nothing.
func Begin(user keys.User, claim Claim, dir *storage.Dir, request keys.Request) error {
	needed, err := user.Check(claim.History, claim.Unread, request)
	if err != nil {
		return err
	}
	own := keys.DeploymentOf(user.Holder)
	switch {
	case request.Restore: // the notes were about other data
		err = errors.Join(dir.WriteNote(storage.Served, []byte(own)), dir.WriteNote(storage.Superseded, nil))
	case !needed && slices.Contains(request.Named, withNotes(user, dir).Noted.By): // the claim was deleted
		err = dir.WriteNote(storage.Superseded, nil)
	}
	if err != nil || !needed {
		return errors.Join(err, dir.WriteNote(storage.TakeOver, nil))
	}
	request.Seen = claim.History.Last()
	return writeNote(dir, storage.TakeOver, pending{Request: request, By: own})
}

// Finish fulfills the saved request, once this Vault has its data. After an error other than keys.ErrRefused, the
// sidecar calls it again.
func Finish(ctx context.Context, user keys.User, dir *storage.Dir, log *slog.Logger) error {
	request, found := readRequest(dir, user)
	if !found {
		return nil
	}
	stopped, err := user.Supersede(ctx, request)
	if err != nil && !errors.Is(err, keys.ErrRefused) {
		return err
	}
	for _, deployment := range stopped {
		log.Warn("superseded another Vault, whose sidecars stop it and log how to reverse that; if it has an earlier "+
			"release, scale it to zero", "vault", deployment)
	}
	return errors.Join(err, dir.WriteNote(storage.TakeOver, nil))
}

// FinishOrDefer is Finish for a command, which leaves an unavailable claim to the sidecar. It reports whether it did.
func FinishOrDefer(ctx context.Context, user keys.User, claim Claim, dir *storage.Dir, log *slog.Logger) (deferred bool, err error) {
	err = claim.Unread
	if err == nil {
		err = Finish(ctx, user, dir, log)
	}
	if err == nil || errors.Is(err, keys.ErrRefused) {
		return false, err
	}
	log.Warn("the initialization claim is unavailable, so the Vault that this one replaces can still serve; the sidecar "+
		"supersedes it when the claim is available", "error", err.Error())
	return true, nil
}
