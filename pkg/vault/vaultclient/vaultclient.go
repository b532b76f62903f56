// Package vaultclient creates Vault clients, and sends the requests that several packages share.
// Not intended for use outside vaultproof.
package vaultclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"
)

// New returns a client with the given token, which may be empty. Unlike [api.NewClient], it ignores VAULT_TOKEN and
// VAULT_NAMESPACE, which may belong to another Vault. The client retries only if config.MaxRetries is set.
func New(config *api.Config, token string) (*api.Client, error) {
	client, err := api.NewClient(config)
	if err != nil {
		return nil, fmt.Errorf("creating a client for Vault at %s: %w", config.Address, err)
	}
	client.ClearNamespace()
	client.SetToken(token)
	return client, nil
}

// HasStatus reports whether err is a response from Vault with one of the HTTP status codes.
func HasStatus(err error, codes ...int) bool {
	response, ok := errors.AsType[*api.ResponseError](err)
	return ok && slices.Contains(codes, response.StatusCode)
}

// Forbidden reports whether err is a 403 from Vault: the token is invalid or lacks permission.
func Forbidden(err error) bool { return HasStatus(err, http.StatusForbidden) }

// PortRelease is the time allowed for a Vault that has finished sealing to close its cluster port, which it does in the
// background. If it is unsealed before that, it runs without a cluster listener, and new pods never become voters.
const PortRelease = time.Second

// Unseal submits keys until Vault has accepted a quorum. It returns the last status, or nil if there are no keys.
//
// A status that is sealed and has a Progress of 0 is from a server that joins a Raft cluster: it unseals itself once it
// has the data. If it gets the keys again before that, Vault can unseal twice and then ignore every step-down.
func Unseal[Key string | []byte](ctx context.Context, sys *api.Sys, keys []Key) (status *api.SealStatusResponse, err error) {
	for _, key := range keys {
		status, err = sys.UnsealWithContext(ctx, string(key))
		if err != nil || !status.Sealed || status.Progress == 0 {
			break
		}
	}
	return status, err
}

// List returns the keys under a path. A path without entries has no keys and is not an error.
func List(ctx context.Context, client *api.Client, path string) ([]string, error) {
	response, err := client.Logical().ListWithContext(ctx, path)
	return Keys(response), err
}

// Keys returns the keys in the response to a LIST request, which is nil for an empty list.
func Keys(response *api.Secret) (keys []string) {
	if response == nil {
		return nil
	}
	entries, _ := response.Data["keys"].([]any)
	for _, entry := range entries {
		if key, ok := entry.(string); ok {
			keys = append(keys, key)
		}
	}
	return keys
}
