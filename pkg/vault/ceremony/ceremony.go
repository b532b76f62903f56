// Package ceremony generates a root token from unseal keys through sys/generate-root, like
// "vault operator generate-root", and replaces those keys (see [Rekey]).
// Not intended for use outside vaultproof.
//
// Up to Vault 1.21, starting an attempt needs no authentication; Vault 2.0 and later require a token. Completing it
// always requires the threshold of unseal keys. Vault runs one attempt at a time. This package does not touch another
// client's attempt, and cancels its own, identified by nonce, on failure.
//
// The one-time password and the encoded token together yield the root token, so neither leaves this package and both
// are wiped after use.
package ceremony

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const (
	// callTimeout limits one call. Vault normally responds in milliseconds.
	callTimeout = 10 * time.Second
	// cleanTimeout limits the cleanup after a failure or a canceled context.
	cleanTimeout = 5 * time.Second
)

// Kinds of failure, for errors.Is.
var (
	// ErrBusy means that another client's attempt is in progress.
	ErrBusy = errors.New("root token generation is already in progress")
	// ErrDenied means that Vault refused to start an attempt without an authorized token.
	ErrDenied = errors.New("Vault refused to start root token generation")
	// ErrShares means that the unseal keys are unavailable or do not belong to this Vault.
	ErrShares = errors.New("cannot generate a root token with these unseal keys")
)

// Shares returns n distinct unseal keys, in the form that Vault issued them. The ceremony wipes them after use. If
// Vault rejects them, the ceremony requests more than the threshold; an error then ends the search for a valid set.
type Shares func(ctx context.Context, n int) ([][]byte, error)

// Root generates a new root token. client should point to the active node, so that unseal keys are not forwarded.
// token may be nil up to Vault 1.21; later versions require update on sys/generate-root/attempt and
// sys/generate-root/update. The client's own token is not used. The root token does not expire, so the caller must
// revoke it.
func Root(ctx context.Context, client *api.Client, shares Shares, token []byte) (root []byte, err error) {
	c, err := newCaller(client, token)
	if err != nil {
		return nil, err
	}
	begun, err := c.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer begun.wipe()
	defer func() {
		if err != nil {
			err = errors.Join(err, c.cancel(ctx, begun.Nonce))
		}
	}()
	done, err := c.submit(ctx, begun, shares)
	if err != nil {
		return nil, err
	}
	defer done.wipe()
	if root, err = decode(done.encoded(), begun.OTP); err != nil {
		return nil, err
	}
	if err := c.check(ctx, root); err != nil {
		clear(root)
		return nil, err
	}
	return root, nil
}

// begin starts an attempt unless one is in progress.
func (c *caller) begin(ctx context.Context) (*attempt, error) {
	now, err := c.attempt(ctx, http.MethodGet, attemptPath, nil)
	if err != nil {
		return nil, fmt.Errorf("reading the status of root token generation: %w", wrapDenied(err))
	}
	defer now.wipe()
	if now.Started {
		return nil, fmt.Errorf("%w: it has %d of %d unseal keys and was started by another client, so it was not changed; complete it, or cancel it with "+
			"\"vault operator generate-root -cancel\"", ErrBusy, now.Progress, now.Required)
	}
	begun, err := c.attempt(ctx, http.MethodPut, attemptPath, []byte(`{}`))
	if vaultclient.HasStatus(err, http.StatusBadRequest) { // another client started one between the two calls
		return nil, fmt.Errorf("%w: Vault responded: %w", ErrBusy, err)
	} else if err != nil {
		return nil, fmt.Errorf("starting root token generation: %w", wrapDenied(err))
	}
	if begun.Nonce == "" || len(begun.OTP) == 0 || begun.Required < 1 {
		begun.wipe()
		return nil, errors.New("starting root token generation: Vault's response lacks the nonce, the one-time password or the threshold")
	}
	return begun, nil
}

// maxSets limits the search for a valid set of unseal keys. It covers all combinations of three out of nine.
const maxSets = 100

// submit sends Vault the required number of unseal keys. One may be wrong, for example after a bad paste. If Vault
// rejects them, submit retries with one more key for as long as the source has more.
func (c *caller) submit(ctx context.Context, begun *attempt, source Shares) (done *attempt, err error) {
	left := maxSets
	for n := begun.Required; left > 0; n++ {
		shares, lack := source(ctx, n)
		if lack == nil && len(shares) < n {
			lack = fmt.Errorf("%d are available, but Vault requires %d", len(shares), begun.Required)
		}
		if lack == nil {
			done, err = c.anyOf(ctx, begun, shares[:n], &left)
		}
		for _, s := range shares {
			clear(s)
		}
		switch {
		case lack != nil && err == nil:
			return nil, fmt.Errorf("%w: %w", ErrShares, lack)
		case lack != nil, !errors.Is(err, ErrShares):
			return done, err
		}
	}
	return nil, fmt.Errorf("%w; the search ends after %d combinations, so supply only the current keys", err, maxSets)
}

// anyOf submits each combination that includes the last key until Vault accepts one. The other combinations were
// already tried. left is the number of attempts remaining.
func (c *caller) anyOf(ctx context.Context, begun *attempt, shares [][]byte, left *int) (done *attempt, err error) {
	others := len(shares) - 1
	for set := range Sets(others, begun.Required-1) {
		if *left <= 0 {
			return nil, err
		}
		*left--
		var chosen [][]byte
		for _, i := range set {
			chosen = append(chosen, shares[i])
		}
		done, err = c.submitSet(ctx, begun.Nonce, append(chosen, shares[others]))
		if !errors.Is(err, ErrShares) {
			break
		}
	}
	return done, err
}

// submitSet submits one set of unseal keys.
func (c *caller) submitSet(ctx context.Context, nonce string, shares [][]byte) (*attempt, error) {
	for _, share := range shares {
		now, err := c.share(ctx, updatePath, share, nonce)
		if vaultclient.HasStatus(err, http.StatusBadRequest) {
			return nil, fmt.Errorf("%w: Vault rejected them: %w", ErrShares, err)
		} else if err != nil {
			return nil, fmt.Errorf("submitting an unseal key: %w", err)
		}
		if now.Complete {
			return now, nil
		}
		now.wipe()
	}
	return nil, fmt.Errorf("%w: Vault accepted %d and requires more", ErrShares, len(shares))
}

// cancel cancels the attempt with this nonce if it is still in progress. It checks the nonce first, because Vault's
// API cancels any attempt.
func (c *caller) cancel(ctx context.Context, nonce string) error {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
	defer stop()
	now, err := c.attempt(ctx, http.MethodGet, attemptPath, nil)
	if err == nil {
		defer now.wipe()
		if !now.Started || now.Nonce != nonce {
			return nil
		}
		err = c.call(ctx, http.MethodDelete, attemptPath, nil, nil)
	}
	if err != nil {
		return fmt.Errorf("cannot cancel the root token generation that was started; cancel it with \"vault operator generate-root -cancel\": %w", err)
	}
	return nil
}

// check verifies that the decoded value is a root token, because decoding also succeeds with a wrong pad.
func (c *caller) check(ctx context.Context, root []byte) error {
	as, err := newCaller(c.client, root)
	if err != nil {
		return err
	}
	var self struct {
		Data struct {
			Policies []string `json:"policies"`
		} `json:"data"`
	}
	if err := as.call(ctx, http.MethodGet, "/v1/auth/token/lookup-self", nil, &self); err != nil {
		return fmt.Errorf("looking up the generated root token: %w", err)
	}
	if len(self.Data.Policies) != 1 || self.Data.Policies[0] != "root" {
		return fmt.Errorf("the generated token has the policies %q, want only root", self.Data.Policies)
	}
	return nil
}

// Revoke revokes the client's root token and verifies the revocation. An already invalid token is not an error.
func Revoke(ctx context.Context, client *api.Client) error {
	if err := vaultclient.RevokeToken(ctx, client, client.Token()); err != nil {
		return fmt.Errorf("revoking the root token: %w", err)
	}
	switch _, err := client.Auth().Token().LookupSelfWithContext(ctx); {
	case err == nil:
		return errors.New("the root token is still valid after Vault revoked it")
	case !vaultclient.Forbidden(err):
		return fmt.Errorf("verifying that the root token is revoked: %w", err)
	}
	return nil
}

// decode decodes the unpadded base64 token and XORs it with the one-time pad.
func decode(encoded, pad []byte) ([]byte, error) {
	out := make([]byte, base64.RawStdEncoding.DecodedLen(len(encoded)))
	n, err := base64.RawStdEncoding.Decode(out, bytes.TrimRight(encoded, "="))
	if err != nil {
		clear(out)
		return nil, errors.New("the encoded root token in Vault's response is not base64")
	}
	out = out[:n]
	if n == 0 || n != len(pad) {
		clear(out)
		return nil, fmt.Errorf("cannot decode the root token: the encoded token has %d bytes, but the one-time password has %d", n, len(pad))
	}
	subtle.XORBytes(out, out, pad)
	return out, nil
}

// wrapDenied wraps an authentication or authorization error in ErrDenied.
func wrapDenied(err error) error {
	if vaultclient.HasStatus(err, http.StatusForbidden, http.StatusUnauthorized) {
		return fmt.Errorf("%w (Vault 2.0 and later require a token with the update capability on sys/generate-root/*): %w", ErrDenied, err)
	}
	return err
}
