package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// permission is what a request requires of a token.
type permission struct {
	path         string
	capabilities []string
}

// Without one of these permissions, a rehearsal cannot end with GO.
var (
	dataPermissions = []permission{
		{"sys/storage/raft/snapshot", []string{"read"}},
		{"sys/storage/raft/autopilot/state", []string{"read"}},
		{"auth/token/lookup-self", []string{"read"}},
		{"sys/mounts", []string{"read"}},
		{"sys/auth", []string{"read"}},
		{"sys/audit", []string{"read", "sudo"}},
		{"sys/policies/acl/", []string{"list"}},
		{"sys/policies/acl/default", []string{"read"}},
		{"identity/entity/id/", []string{"list"}},
		{"identity/group/id/", []string{"list"}},
		{"auth/token/accessors/", []string{"list", "sudo"}},
		{"sys/leases/lookup/", []string{"list", "sudo"}},
	}
	failoverPermissions = []permission{
		{"sys/step-down", []string{"update", "sudo"}},
		{"cubbyhole/vaultproof", []string{"create", "update"}},
	}
)

// VerifyPermissions returns an error that names every permission in Vault that a rehearsal with these options lacks.
// It takes a few requests. The error for a missing permission is target.ErrNoPrivilege.
func VerifyPermissions(ctx context.Context, t *target.Target, opts Options) error {
	if opts.Snapshot != "" { // the rehearsal of a backup uses a token only in its copies
		return nil
	}
	return t.WithRoot(ctx, verifyToken)
}

// verifyToken tests a temporary token, as the rehearsal uses one. It lacks the policies of admin's entity and groups.
func verifyToken(ctx context.Context, admin *api.Client) error {
	return withToken(ctx, admin, time.Minute, func(client *api.Client) error {
		seal, err := client.Sys().SealStatusWithContext(ctx)
		if err != nil {
			return fmt.Errorf("reading the seal status: %w", err)
		}
		required := dataPermissions
		if !autoUnseals(seal) {
			required = slices.Concat(required, failoverPermissions)
		}
		missing, err := missingPermissions(ctx, client, required)
		if err != nil {
			return err
		}
		if len(missing) > 0 {
			return fmt.Errorf("%w: the rehearsal requires %s: add deploy/access/base.hcl and upgrade-rehearse.hcl to the token's own policies",
				target.ErrNoPrivilege, strings.Join(missing, "; "))
		}
		if err := warnOfDeniedEngines(ctx, client); err != nil {
			return err
		}
		devices, err := client.Sys().ListAuditWithContext(ctx)
		if err != nil {
			return fmt.Errorf("listing the audit devices, which a copy keeps: %w", err)
		}
		return checkAuditDevices(devices)
	})
}

// warnOfDeniedEngines only warns, because a root token can still compare these engines between the copies.
func warnOfDeniedEngines(ctx context.Context, client *api.Client) error {
	engines, err := versionedEngines(ctx, client)
	if err != nil {
		return fmt.Errorf("listing the secrets engines: %w", err)
	}
	var wanted []permission
	for _, mount := range engines {
		wanted = append(wanted, permission{mount + "metadata/", []string{"list", "read"}})
	}
	missing, err := missingPermissions(ctx, client, wanted)
	if len(missing) > 0 {
		slog.Warn("some kv engines cannot be compared with this Vault: allow list and read on MOUNT/metadata/* in the token's policy",
			"missing", strings.Join(missing, "; "))
	}
	return err
}

// missingPermissions describes the permissions that the client's token lacks.
func missingPermissions(ctx context.Context, client *api.Client, wanted []permission) (missing []string, err error) {
	if len(wanted) == 0 {
		return nil, nil
	}
	var paths []string
	for _, p := range wanted {
		paths = append(paths, p.path)
	}
	granted, err := client.Logical().WriteWithContext(ctx, "sys/capabilities-self", map[string]any{"paths": paths})
	if err != nil {
		return nil, fmt.Errorf("querying the token's capabilities: %w", err)
	}
	if granted == nil {
		return nil, errors.New("querying the token's capabilities: the response is empty")
	}
	for _, p := range wanted {
		has, _ := granted.Data[p.path].([]any)
		lacks := func(capability string) bool { return !slices.Contains(has, any(capability)) }
		if lacks("root") && slices.ContainsFunc(p.capabilities, lacks) {
			missing = append(missing, strings.Join(p.capabilities, " and ")+" on "+p.path)
		}
	}
	return missing, nil
}
