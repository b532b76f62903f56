package ceremony

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/hashicorp/vault/api"
)

const (
	attemptPath = "/v1/sys/generate-root/attempt"
	updatePath  = "/v1/sys/generate-root/update"
	// responseLimit is larger than any response that this package reads, in bytes.
	responseLimit = 64 << 10
)

// secret is a JSON string whose bytes can be wiped. The values used here (base62, base64) need no escapes.
type secret []byte

// UnmarshalJSON implements json.Unmarshaler.
func (s *secret) UnmarshalJSON(raw []byte) error {
	if bytes.Equal(raw, []byte("null")) {
		*s = nil
		return nil
	}
	if len(raw) < 2 || raw[0] != '"' || bytes.IndexByte(raw, '\\') >= 0 {
		return errors.New("not a plain JSON string")
	}
	*s = bytes.Clone(raw[1 : len(raw)-1])
	return nil
}

// attempt is Vault's status of a root token generation or a rekey.
type attempt struct {
	Started  bool   `json:"started"`
	Nonce    string `json:"nonce"`
	Progress int    `json:"progress"`
	Required int    `json:"required"`
	Complete bool   `json:"complete"`
	OTP      secret `json:"otp"`           // only in the response that starts the attempt
	Token    secret `json:"encoded_token"` // only when complete
	// Root is the older name of Token.
	Root secret `json:"encoded_root_token"`
	// Keys and VerificationNonce are set when a rekey has received the current keys.
	Keys              []secret `json:"keys_base64"`
	VerificationNonce string   `json:"verification_nonce"`
}

func (a *attempt) encoded() []byte {
	if len(a.Token) > 0 {
		return a.Token
	}
	return a.Root
}

func (a *attempt) wipe() {
	clear(a.OTP)
	clear(a.Token)
	clear(a.Root)
}

// caller calls Vault with one token.
type caller struct {
	client  *api.Client
	timeout time.Duration // of one call
}

func newCaller(client *api.Client, token []byte) (*caller, error) {
	clone, err := client.Clone()
	if err != nil {
		return nil, fmt.Errorf("cloning the Vault client: %w", err)
	}
	clone.SetToken(string(bytes.TrimSpace(token)))
	return &caller{client: clone, timeout: callTimeout}, nil
}

// call sends body and decodes the response into out, unless out is nil. It avoids the client's typed methods, which
// keep unseal keys and one-time passwords in strings that cannot be wiped.
func (c *caller) call(ctx context.Context, method, path string, body []byte, out any) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	req := c.client.NewRequest(method, path)
	req.BodyBytes = body
	//lint:ignore SA1019 see above
	resp, err := c.client.RawRequestWithContext(ctx, req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if out == nil {
		return nil
	}
	raw, err := io.ReadAll(io.LimitReader(resp.Body, responseLimit))
	defer clear(raw)
	if err != nil {
		return fmt.Errorf("reading Vault's response: %w", err)
	}
	if json.Unmarshal(raw, out) != nil { // the error could quote the response
		return errors.New("reading Vault's response: unexpected JSON")
	}
	return nil
}

func (c *caller) attempt(ctx context.Context, method, path string, body []byte) (*attempt, error) {
	var a attempt
	if err := c.call(ctx, method, path, body, &a); err != nil {
		a.wipe()
		return nil, err
	}
	return &a, nil
}

// share submits one unseal key.
func (c *caller) share(ctx context.Context, path string, share []byte, nonce string) (*attempt, error) {
	key := bytes.TrimSpace(share)
	if bytes.ContainsAny(key, "\"\\") {
		return nil, fmt.Errorf("%w: one key is neither base64 nor hex", ErrShares)
	}
	named, err := json.Marshal(nonce)
	if err != nil {
		return nil, fmt.Errorf("encoding the attempt's nonce: %w", err)
	}
	body := make([]byte, 0, len(key)+len(named)+32) // preallocated, so that append leaves no copy of the key
	body = append(body, `{"nonce":`...)
	body = append(body, named...)
	body = append(body, `,"key":"`...)
	body = append(body, key...)
	body = append(body, `"}`...)
	defer clear(body)
	return c.attempt(ctx, http.MethodPut, path, body)
}
