package vaultclient

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// Mount is a secrets engine or an auth method, with the proof that vaultproof created it. Its methods require read on
// sys/mounts, or on sys/auth for an auth method.
type Mount struct {
	// Path has no trailing slash. That of an auth method starts with "auth/".
	Path string
	// Accessor is the proof, if it is known. Vault gives each new mount another one.
	Accessor string
	// Type and Description must also match if they are set. Without an accessor, as after a killed run, they are the
	// proof, so the description must be one that only vaultproof writes.
	Type, Description string

	// unlisted means that this process created the mount with a token that may not list mounts. Vault's acceptance of
	// that request is then the only proof.
	unlisted bool
}

// ReadMount returns the mount that is at the path now, whichever client created it. Its Accessor is empty if there is
// none.
func ReadMount(ctx context.Context, c *api.Client, at string) (Mount, error) {
	at = strings.Trim(at, "/")
	table, list := "sys/mounts", c.Sys().ListMountsWithContext
	name, isAuth := strings.CutPrefix(at, "auth/")
	if isAuth {
		table, list = "sys/auth", c.Sys().ListAuthWithContext
	}
	all, err := list(ctx)
	if err != nil {
		return Mount{}, fmt.Errorf("reading %s to identify the mount at %s/: %w", table, at, err)
	}
	found := all[name+"/"]
	if found == nil {
		return Mount{Path: at}, nil
	}
	return Mount{Path: at, Accessor: found.Accessor, Type: found.Type, Description: found.Description}, nil
}

// CreateMount enables a secrets engine or an auth method. Vault rejects a path that is in use. The result can be
// removed also after an error, because Vault may have completed a request whose response was lost.
func CreateMount(ctx context.Context, c *api.Client, at string, input *api.MountInput) (Mount, error) {
	m := Mount{Path: at, Type: input.Type, Description: input.Description}
	var err error
	if name, isAuth := strings.CutPrefix(at, "auth/"); isAuth {
		err = c.Sys().EnableAuthWithOptionsWithContext(ctx, name, input)
	} else {
		err = c.Sys().MountWithContext(ctx, at, input)
	}
	if err != nil {
		return m, fmt.Errorf("mounting %s at %s/: %w", input.Type, at, err)
	}
	created, err := ReadMount(ctx, c, at)
	if Forbidden(err) {
		m.unlisted = true
		return m, nil
	}
	m.Accessor = created.Accessor
	return m, err
}

// Verify only reads. It reports whether the path is in use, and returns an error unless it is free or has this mount.
func (m Mount) Verify(ctx context.Context, c *api.Client) (exists bool, err error) {
	now, err := ReadMount(ctx, c, m.Path)
	if Forbidden(err) && m.unlisted {
		return true, nil
	}
	if err != nil || now.Accessor == "" {
		return false, err
	}
	kept := now.Kept("")
	switch {
	case m.Accessor == "" && (m.Type == "" || m.Description == ""):
		kept.Reason = "there is no record that vaultproof created it"
	case m.Accessor != "" && now.Accessor != m.Accessor:
		kept.Reason = fmt.Sprintf("its accessor is %s, and the mount that vaultproof created had %s", now.Accessor, m.Accessor)
	case m.Type != "" && now.Type != m.Type, m.Description != "" && now.Description != m.Description:
		kept.Reason = fmt.Sprintf("its type (%s) and description (%q) are not the ones that vaultproof writes",
			now.Type, now.Description)
	default:
		return true, nil
	}
	return true, kept
}

// Kept returns the error for a mount that is not removed, with the command that removes it.
func (m Mount) Kept(reason string) *owned.Kept {
	object, command := "the secrets engine ", "vault secrets disable "
	name, isAuth := strings.CutPrefix(m.Path, "auth/")
	if isAuth {
		object, command = "the auth method ", "vault auth disable "
	}
	return &owned.Kept{Object: object + m.Path + "/", Reason: reason, Command: command + shell.Quote(name)}
}

// Remove disables the mount, which deletes its data and revokes its leases and tokens.
func (m Mount) Remove(ctx context.Context, c *api.Client) error {
	exists, err := m.Verify(ctx, c)
	if err != nil || !exists {
		return err
	}
	if name, isAuth := strings.CutPrefix(m.Path, "auth/"); isAuth {
		err = c.Sys().DisableAuthWithContext(ctx, name)
	} else {
		err = c.Sys().UnmountWithContext(ctx, m.Path)
	}
	if err != nil {
		return fmt.Errorf("unmounting %s/: %w", m.Path, err)
	}
	return nil
}

// RevokeLeases revokes the leases, or the tokens of an auth method, under a path inside the mount, such as "creds/app".
// An empty path means the whole mount.
func (m Mount) RevokeLeases(ctx context.Context, c *api.Client, under string) error {
	return m.revoke(ctx, c, under, c.Sys().RevokePrefixWithContext, "-prefix")
}

// ForceRevokeLeases is like [Mount.RevokeLeases], but Vault also forgets the leases that it cannot revoke.
func (m Mount) ForceRevokeLeases(ctx context.Context, c *api.Client, under string) error {
	return m.revoke(ctx, c, under, c.Sys().RevokeForceWithContext, "-force -prefix")
}

func (m Mount) revoke(
	ctx context.Context, c *api.Client, under string, request func(context.Context, string) error, flags string,
) error {
	// Vault appends a slash to the prefix, so it does not match a mount with a longer name.
	prefix := path.Join(m.Path, path.Clean("/"+under))
	exists, err := m.Verify(ctx, c)
	if kept, ok := errors.AsType[*owned.Kept](err); ok {
		kept.Object, kept.Command = "the leases of "+kept.Object, "vault lease revoke "+flags+" "+shell.Quote(prefix)
	}
	if err != nil || !exists {
		return err
	}
	if err := request(ctx, prefix); err != nil {
		return fmt.Errorf("revoking the leases under %s: %w", prefix, err)
	}
	return nil
}
