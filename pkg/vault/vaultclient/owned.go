package vaultclient

// The files named owned*.go implement the rule of ownership of package owned for objects in Vault. Vault has no
// conditional writes, so each function reads the object immediately before it changes it. An object that no longer
// exists is not an error, and one without proof of ownership is an [owned.Kept].

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// Entry is a policy, a role, or another path that Vault reads, writes and deletes as a whole. Its values are the proof
// of ownership.
type Entry struct {
	// Path is the API path, such as "auth/token/roles/NAME".
	Path string
	// Values are the fields to write. They must have the form in which Vault returns them: seconds instead of "1h", and
	// a list instead of a string with commas.
	Values map[string]any
	// Unset are the fields that vaultproof does not write, and that an operator could set.
	Unset []string
	// Recognize, if set, accepts stored values that differ from Values, such as those of an earlier release.
	Recognize func(stored map[string]any) bool
	// Unique means that no other client uses the name, because it is random or from [UniqueName], or because a journal
	// records its creation. Such an entry can be created and deleted with a token that may not read it.
	Unique bool
}

// UniqueName appends a digest, so that no other client has the name. Unlike a random name, the next run can find it with
// a token that may not list or read the objects.
func UniqueName(name string) string { return fmt.Sprintf("%s-%.8x", name, sha256.Sum256([]byte(name))) }

// Policy returns the entry of an ACL policy.
func Policy(name, text string) Entry {
	return Entry{Path: "sys/policies/acl/" + name, Values: map[string]any{"policy": text}}
}

// Create writes the entry, unless that would overwrite values that vaultproof did not write.
func (e Entry) Create(ctx context.Context, c *api.Client) error {
	if _, err := e.Verify(ctx, c); err != nil {
		return err
	}
	if _, err := c.Logical().WriteWithContext(ctx, e.Path, e.Values); err != nil {
		return fmt.Errorf("writing %s: %w", e.Path, err)
	}
	return nil
}

// Delete deletes the entry if it has the values that vaultproof wrote.
func (e Entry) Delete(ctx context.Context, c *api.Client) error {
	exists, err := e.Verify(ctx, c)
	if err != nil || !exists {
		return err
	}
	return deletePath(ctx, c, e.Path)
}

// Verify only reads. It reports whether the entry may exist, and returns an error unless it is absent or vaultproof's.
func (e Entry) Verify(ctx context.Context, c *api.Client) (exists bool, err error) {
	stored, err := c.Logical().ReadWithContext(ctx, e.Path)
	switch {
	case Forbidden(err) && e.Unique:
		return true, nil
	case err != nil:
		return false, fmt.Errorf("reading %s to verify that vaultproof wrote it: %w", e.Path, err)
	case stored == nil:
		return false, nil
	case e.Recognize != nil && e.Recognize(stored.Data):
		return true, nil
	case len(e.Values) > 0 && HasValues(stored.Data, e.Values) && isUnset(stored.Data, e.Unset...):
		return true, nil
	}
	return true, keptPath(e.Path, "it does not have the values that vaultproof writes")
}

// HasValues reports whether the data of a response contains all the values.
func HasValues(stored, values map[string]any) bool {
	for field, value := range values {
		if canonical(stored[field]) != canonical(value) {
			return false
		}
	}
	return true
}

func isUnset(stored map[string]any, fields ...string) bool {
	return !slices.ContainsFunc(fields, func(field string) bool { return canonical(stored[field]) != "" })
}

// canonical returns a value as JSON, or "" for a zero value, which some Vault versions omit.
func canonical(value any) string {
	text, _ := json.Marshal(value) // the value is from JSON, or is sent as JSON
	if slices.Contains([]string{"null", "[]", "{}", `""`, "0", "false"}, string(text)) {
		return ""
	}
	return string(text)
}

// RevokeToken revokes a token that Vault issued to vaultproof, with its children and leases. Holding it is the proof of
// ownership, so never pass a token that the user supplied. An empty or invalid token is not an error.
func RevokeToken(ctx context.Context, c *api.Client, token string) error {
	if token == "" {
		return nil
	}
	holder := c.WithNamespace(c.Namespace()) // a copy that keeps the headers
	holder.SetToken(token)
	err := holder.Auth().Token().RevokeSelfWithContext(ctx, "")
	if Forbidden(err) {
		return nil
	}
	return err
}

func deletePath(ctx context.Context, c *api.Client, path string) error {
	if _, err := c.Logical().DeleteWithContext(ctx, path); err != nil {
		return fmt.Errorf("deleting %s: %w", path, err)
	}
	return nil
}

func keptPath(path, reason string) *owned.Kept {
	return &owned.Kept{Object: path + " in Vault", Reason: reason, Command: "vault delete " + shell.Quote(path)}
}
