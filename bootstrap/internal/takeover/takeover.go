// Package takeover lets only one Vault serve from one set of data.
//
// A restore into another deployment, or the command "bootstrap take-over", signs the initialization claim as
// superseding all others (keys.User.Supersede). Every sidecar watches the claim: it reports its unsealed Vault when
// another deployment asks, and stops a Vault that is superseded. Only a signature that it has read stops a Vault.
package takeover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/storage"
	"github.com/vaultproof/vaultproof/pkg/custody"
)

// pending is the content of the note storage.TakeOver.
type pending struct {
	keys.Request
	// Refusal ends the attempts, so that a later restart of the other Vault is not mistaken for its loss.
	Refusal string `json:"refusal,omitempty"`
}

func (p pending) save(dir *storage.Dir) error {
	content, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return dir.WriteNote(storage.TakeOver, content)
}

// Begin supersedes the other Vaults. If the key store is unavailable, it leaves that to the sidecar, and reports so.
func Begin(ctx context.Context, user keys.User, dir *storage.Dir, request keys.Request, log *slog.Logger) (deferred bool, err error) {
	err = attempt(ctx, user, dir, request, log)
	if !errors.Is(err, custody.ErrUnavailable) || ctx.Err() != nil {
		return false, err
	}
	log.Warn("the key store is unavailable, so another Vault with these keys can still serve; the sidecar supersedes it "+
		"when the key store recovers, unless it is running then and was not named", "named", request.Named, "error", err.Error())
	return true, pending{Request: request}.save(dir)
}

// attempt removes the note of an earlier attempt if it succeeds.
func attempt(ctx context.Context, user keys.User, dir *storage.Dir, request keys.Request, log *slog.Logger) error {
	stopped, err := user.Supersede(ctx, request)
	if errors.Is(err, keys.ErrRefused) {
		return err
	}
	if err != nil {
		return fmt.Errorf("checking whether another Vault with these keys is running: %w", err)
	}
	for _, deployment := range stopped {
		log.Warn("superseded another Vault, which stops and stays sealed; its sidecars log how to reverse that", "vault", deployment)
	}
	return dir.WriteNote(storage.TakeOver, nil)
}
