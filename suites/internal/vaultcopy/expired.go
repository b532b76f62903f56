package vaultcopy

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// maxLookups limits how many missing tokens and leases are looked up in the original.
const maxLookups = 200

// dropExpired removes the tokens and leases that a copy is expected to lack: those that expired before it was read,
// or may have because they were renewed only in the original.
func (o *original) dropExpired(ctx context.Context, all []difference, snapshot, readAt time.Time) ([]difference, error) {
	doubtful := func(d difference) bool { return d.name != "" && d.what == "" && slices.Contains(anonymous, d.part) }
	if !slices.ContainsFunc(all, doubtful) {
		return all, nil
	}
	var left []difference
	lookups := 0
	err := o.withRoot(ctx, func(ctx context.Context, client *api.Client) error {
		for _, d := range all {
			if !doubtful(d) {
				left = append(left, d)
				continue
			}
			lookups++
			if lookups > maxLookups {
				continue
			}
			path, name := "auth/token/lookup-accessor", "accessor"
			if d.part == partLeases {
				path, name = "sys/leases/lookup", "lease_id"
			}
			// Without this check, a permission error would look like a revoked token or lease.
			if err := target.Grants(ctx, client, path, "update"); err != nil {
				return err
			}
			lifetime, err := lookUp(ctx, client, path, map[string]any{name: d.name})
			if err != nil {
				return err
			}
			if lifetime.missed(snapshot, readAt) {
				left = append(left, d)
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("looking up tokens and leases that are missing from a copy: %w", err)
	}
	return left, nil
}

// validity is the expiry state of a token or lease.
type validity struct {
	gone             bool
	expires, renewed time.Time // zero if never
}

// missed reports whether a copy restored from the snapshot must still have had it when the copy was read.
func (l validity) missed(snapshot, readAt time.Time) bool {
	return !l.gone && !l.renewed.After(snapshot) && (l.expires.IsZero() || l.expires.After(readAt))
}

func lookUp(ctx context.Context, client *api.Client, path string, what map[string]any) (validity, error) {
	answer, err := client.Logical().WriteWithContext(ctx, path, what)
	switch {
	case vaultclient.HasStatus(err, http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound):
		return validity{gone: true}, nil // Vault returns these for an unknown token or lease
	case err != nil:
		return validity{}, err
	case answer == nil:
		return validity{gone: true}, nil
	}
	return validity{expires: moment(answer.Data["expire_time"]), renewed: timeline.Later(moment(answer.Data["last_renewal"]), moment(answer.Data["last_renewal_time"]))}, nil
}

// moment parses a Vault timestamp, in RFC 3339 format or Unix seconds.
func moment(value any) time.Time {
	switch value := value.(type) {
	case string:
		at, _ := time.Parse(time.RFC3339Nano, value)
		return at
	case json.Number:
		seconds, _ := value.Int64()
		return time.Unix(seconds, 0)
	}
	return time.Time{}
}
