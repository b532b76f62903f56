package vault

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/blob"
)

// HasData reports whether Vault's Raft storage holds data. The seal status is not sufficient, because an empty Vault
// that has tried to join reports itself as initialized. A join request succeeds only if Vault has data; this one names
// no leader, so an empty Vault joins nothing.
func (c *Client) HasData(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	r, err := c.api.Sys().RaftJoinWithContext(ctx, &api.RaftJoinRequest{})
	answer := new(api.ResponseError)
	switch {
	case err == nil:
		return r.Joined, nil
	case errors.As(err, &answer) && strings.Contains(strings.Join(answer.Errors, " "), "failed to join raft cluster"):
		return false, nil // only an empty Vault attempts the join
	}
	return false, fmt.Errorf("checking whether Vault's storage contains data: %w", err)
}

// InitStatus reports whether Vault has data or has begun to join a cluster. node is its Raft node ID, if Vault is
// configured to send that. Vault responds in every state.
func (c *Client) InitStatus(ctx context.Context) (initialized bool, node string, err error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	response, err := c.api.Logical().ReadRawWithContext(ctx, "sys/init")
	if response != nil {
		defer response.Body.Close()
	}
	body := struct{ Initialized bool }{true} // a response without the field does not show that Vault is empty
	if err == nil {
		err = response.DecodeJSON(&body)
	}
	if err != nil {
		return false, "", fmt.Errorf("reading sys/init: %w", err)
	}
	return body.Initialized, response.Header.Get("X-Vault-Raft-Node-ID"), nil
}

// Challenge returns a random value that the active Vault has encrypted with its seal, as it does for a pod that joins.
// A standby forwards the request, which needs no token.
func (c *Client) Challenge(ctx context.Context) (blob.Blob, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	// Vault caches the challenge of each ID, even across a rekey.
	request := map[string]any{"server_id": "vaultproof-key-check-" + rand.Text()}
	response, err := c.api.Logical().WriteWithContext(ctx, "sys/storage/raft/bootstrap/challenge", request)
	if err != nil {
		return blob.Blob{}, fmt.Errorf("requesting a Raft challenge: %w", err)
	}
	var message []byte
	if response != nil {
		encoded, _ := response.Data["challenge"].(string)
		message, _ = base64.StdEncoding.DecodeString(encoded)
	}
	challenge := blob.Parse(message)
	if len(challenge.Sealed) == 0 {
		return challenge, errors.New("the format of Vault's Raft challenge is not recognized")
	}
	return challenge, nil
}
