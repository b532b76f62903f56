// Package takeover lets only one Vault serve from one set of data.
//
// A restore into another deployment, or the command "bootstrap take-over", signs the initialization claim as
// superseding all others (keys.User.Supersede). Every sidecar watches the claim: it reports its Vault when
// another deployment asks, and stops a Vault that is superseded. Only a signature that it has read stops a Vault.
package takeover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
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

// Begin verifies that a request stops no running Vault by mistake, and saves it for Finish. It stops nothing. If the
// claim cannot be used, it leaves both to the sidecar, and reports so.
func Begin(ctx context.Context, user keys.User, dir *storage.Dir, request keys.Request, log *slog.Logger) (deferred bool, err error) {
	if user.Holder == "" {
		return false, nil
	}
	err = user.Clear(ctx, &request)
	if errors.Is(err, keys.ErrRefused) || ctx.Err() != nil {
		return false, cmp.Or(err, ctx.Err())
	}
	if err != nil {
		log.Warn("the initialization claim is unavailable, so another Vault with these keys can still serve; the sidecar "+
			"supersedes it when the claim is available, unless it is running then and was not named", "error", err.Error())
	}
	return err != nil, pending{Request: request}.save(dir)
}

// Finish fulfills the saved request, once this Vault has its data. After an error other than a refusal, the sidecar
// calls it again.
func Finish(ctx context.Context, user keys.User, dir *storage.Dir, log *slog.Logger) error {
	p, found, err := load(dir)
	if !found || p.Refusal != "" {
		return err
	}
	if p.Cleared == 0 {
		err = user.Clear(ctx, &p.Request)
	}
	var stopped []string
	if err == nil {
		stopped, err = user.Supersede(ctx, p.Request)
	}
	if errors.Is(err, keys.ErrRefused) {
		p.Refusal = err.Error()
		return errors.Join(err, p.save(dir))
	}
	if err != nil {
		return fmt.Errorf("recording that this Vault supersedes the others, which the sidecar retries: %w", err)
	}
	for _, deployment := range stopped {
		log.Warn("superseded another Vault, whose sidecars stop it and log how to reverse that; if it has an earlier "+
			"release, scale it to zero", "vault", deployment)
	}
	return dir.WriteNote(storage.TakeOver, nil)
}

func load(dir *storage.Dir) (p pending, found bool, err error) {
	content, err := dir.ReadNote(storage.TakeOver)
	if content != nil {
		err = json.Unmarshal(content, &p)
	}
	return p, content != nil && err == nil, err
}
