package ceremony

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"
)

// Rekey replaces Vault's unseal keys or recovery keys. The current keys stay valid until Commit. Vault keeps a rekey
// only in the active node's memory, so every step fails once that node has lost leadership, even briefly.
type Rekey struct {
	caller
	path         string
	nonce        string
	verification string // the nonce of Commit
}

// NewRekey prepares a rekey. client should point to the active node. Vault 2.0 and later require a token.
func NewRekey(client *api.Client, token []byte, recoveryKeys bool) (*Rekey, error) {
	c, err := newCaller(client, token)
	if err != nil {
		return nil, err
	}
	if recoveryKeys {
		return &Rekey{caller: *c, path: "/v1/sys/rekey-recovery-key/"}, nil
	}
	return &Rekey{caller: *c, path: "/v1/sys/rekey/"}, nil
}

// Begin starts a rekey to the given number of keys. It cancels one that is in progress, and reports that.
func (r *Rekey) Begin(ctx context.Context, shares, threshold int) (canceled bool, err error) {
	other, err := r.attempt(ctx, http.MethodGet, r.path+"init", nil)
	if err == nil && other.Started {
		r.nonce, canceled = other.Nonce, true
		err = r.Cancel(ctx)
	}
	if err != nil {
		return false, fmt.Errorf("checking for a rekey in progress: %w", err)
	}
	request := fmt.Appendf(nil, `{"secret_shares":%d,"secret_threshold":%d,"require_verification":true}`, shares, threshold)
	begun, err := r.attempt(ctx, http.MethodPut, r.path+"init", request)
	if err != nil {
		return canceled, fmt.Errorf("starting a rekey: %w", err)
	}
	r.nonce = begun.Nonce
	return canceled, nil
}

// Generate submits the current keys, and returns the new ones, which are not valid yet. The caller overwrites them.
func (r *Rekey) Generate(ctx context.Context, current [][]byte) (keys [][]byte, err error) {
	done, err := r.complete(ctx, "update", r.nonce, current)
	if err != nil {
		return nil, fmt.Errorf("submitting the current keys to the rekey: %w", err)
	}
	r.verification = done.VerificationNonce
	for _, key := range done.Keys {
		keys = append(keys, key)
	}
	return keys, nil
}

// commitTimeout exceeds Vault's default limit for a request.
const commitTimeout = 2 * time.Minute

// Commit makes the new keys take effect. It ignores cancellation: Vault 2.0 stops between two of its writes if the
// client disconnects, which leaves storage that neither set of keys unseals.
func (r *Rekey) Commit(ctx context.Context, keys [][]byte) error {
	r.client.SetClientTimeout(commitTimeout)
	r.timeout = commitTimeout
	_, err := r.complete(context.WithoutCancel(ctx), "verify", r.verification, keys)
	r.timeout = callTimeout
	if err != nil {
		return fmt.Errorf("submitting the new keys to the rekey: %w", err)
	}
	return nil
}

// Cancel does nothing if the rekey has ended. It also works after ctx is canceled.
func (r *Rekey) Cancel(ctx context.Context) error {
	return r.call(context.WithoutCancel(ctx), http.MethodDelete, r.path+"init", fmt.Appendf(nil, `{"nonce":%q}`, r.nonce), nil)
}

// complete submits keys until Vault has enough.
func (r *Rekey) complete(ctx context.Context, step, nonce string, keys [][]byte) (*attempt, error) {
	for _, key := range keys {
		now, err := r.share(ctx, r.path+step, key, nonce)
		if err != nil || now.Complete {
			return now, err
		}
	}
	return nil, errors.New("Vault requires more keys")
}
