package expiry

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	// maxAppRoles is lower than walk.MaxRoles, because each role takes up to maxManual lookups.
	maxAppRoles = 200
	// nearlyUsedUp is the used fraction of a limit at which a warning begins.
	nearlyUsedUp = 0.8
)

// SecretIDs evaluates the AppRole secret IDs that consumers keep.
func (r Reader) SecretIDs(ctx context.Context) (result assess.Result) {
	mounts, err := r.Client.Sys().ListAuthWithContext(ctx)
	if err != nil {
		result.Unchecked("AppRole secret IDs", err)
		return result
	}
	lists, coverage, err := walk.Sample(ctx, r.Rand, "AppRole mounts", mountsOf(mounts, "approle"), walk.MaxMounts, func(ctx context.Context, mount string) ([]string, error) {
		roles, err := walk.Keys(ctx, r.Client, "auth/"+mount+"role")
		for i, name := range roles {
			roles[i] = "auth/" + mount + "role/" + name
		}
		return roles, err
	})
	result.Unchecked("AppRole secret IDs", err)
	result.Cover(coverage)
	result.Add(r.each(ctx, "AppRole roles", slices.Concat(lists...), maxAppRoles, r.secretIDsOf))
	return result
}

func (r Reader) secretIDsOf(ctx context.Context, role string) (result assess.Result, err error) {
	accessors, err := walk.Keys(ctx, r.Client, role+"/secret-id")
	if err != nil || len(accessors) == 0 || len(accessors) > maxManual {
		return result, err
	}
	settings, err := r.read(ctx, role)
	if err != nil {
		return result, err
	}
	overdue := 0
	for _, accessor := range accessors {
		id, err := r.Client.Logical().WriteWithContext(ctx, role+"/secret-id-accessor/lookup", map[string]any{"secret_id_accessor": accessor})
		if vaultclient.HasStatus(err, http.StatusNotFound) || err == nil && id == nil {
			continue // it expired after the list
		}
		if err != nil {
			return result, fmt.Errorf("looking up a secret ID: %w", err)
		}
		result.Add(secretID(fmt.Sprintf("%s of %s", abbreviate(accessor), role), id.Data, settings.Number("secret_id_num_uses"), r.Now))
		if secret := walk.Fields(id.Data); !delivered(secret, settings.Number("secret_id_num_uses")) && !secret.Date("expiration_time").IsZero() &&
			Overdue(secret.Date("creation_time"), secret.Date("expiration_time"), r.Now) {
			overdue++
		}
	}
	if overdue == len(accessors) { // the consumer has not received a replacement
		warnings := result.Warnings
		result.Warnings = nil
		result.Fail(endsSoon.Of(role), "%s", strings.Join(warnings, "; "))
	}
	return result, nil
}

// delivered reports whether a secret ID is for one login or a few minutes, so that a consumer gets it when it starts.
func delivered(id walk.Fields, allowed int64) bool {
	expires := id.Date("expiration_time")
	return allowed == 1 || !expires.IsZero() && expires.Sub(id.Date("creation_time")).Round(time.Minute) < time.Hour
}

// secretID evaluates one secret ID of a role that allows a number of logins with each, or any number if that is 0.
func secretID(name string, id walk.Fields, allowed int64, now time.Time) (result assess.Result) {
	expires, left := id.Date("expiration_time"), id.Number("secret_id_num_uses")
	if delivered(id, allowed) {
		return result
	}
	row := report.Expiry{Kind: "AppRole secret ID", Name: "accessor " + name, At: expires}
	if !expires.IsZero() && expires.Sub(now) < notice {
		result.Warn("the AppRole secret ID with accessor %s expires on %s: give its consumer a new one", name, assess.When(expires, now))
	}
	if left > 0 && allowed >= left {
		row.Used, row.Detail = new(1-float64(left)/float64(allowed)), fmt.Sprintf("%d of %d logins left", left, allowed)
		if *row.Used >= nearlyUsedUp {
			result.Warn("the AppRole secret ID with accessor %s has %s: give its consumer a new one", name, row.Detail)
		}
	}
	if !row.At.IsZero() || row.Used != nil {
		result.Row(row)
	}
	return result
}
