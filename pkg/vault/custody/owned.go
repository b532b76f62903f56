package custody

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cloud.google.com/go/secretmanager/apiv1/secretmanagerpb"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
)

// This file implements the rule of package owned for the key store. Secret Manager does not record who added a
// version, so the proof is that every version dates from a period in which vaultproof was the secret's only writer.

// Create sets this label on each secret.
const managedByLabel, managedBy = "managed-by", "vaultproof"

// Metadata describes a secret, without its payloads.
type Metadata struct {
	ID       string
	Created  time.Time
	Labels   map[string]string
	Versions []Version // newest first
	etag     string
}

// Proof describes what vaultproof wrote to a secret. Its times are by the key store's clock.
type Proof struct {
	// From and Until are the period in which vaultproof added versions. A zero time leaves that end open.
	From, Until time.Time
	// Also lists further such periods.
	Also []Period
	// Empty means that vaultproof added no version.
	Empty bool
	// Rotated means that vaultproof disabled the earlier versions whenever it added one.
	Rotated bool
	// Module is the name that deploy/terraform/gke puts on the secrets that it creates for this Vault.
	Module string
}

// Period includes both of its ends. A zero time leaves that end open.
type Period struct{ From, Until time.Time }

func (p Proof) covers(t time.Time) bool {
	return slices.ContainsFunc(append([]Period{{p.From, p.Until}}, p.Also...), func(p Period) bool {
		return !t.Before(p.From) && (p.Until.IsZero() || !t.After(p.Until))
	})
}

// Inspect returns the metadata of a secret, or ErrNotFound.
func (c *Client) Inspect(ctx context.Context, id string) (Metadata, error) {
	var secret *secretmanagerpb.Secret
	err := attempt(ctx, "inspect", c.secret(id), nil, func(ctx context.Context) (err error) {
		secret, err = c.api.GetSecret(ctx, &secretmanagerpb.GetSecretRequest{Name: c.secret(id)}, retried(ctx))
		return err
	})
	if errors.Is(err, ErrDenied) && c.absent(ctx, id) {
		return Metadata{}, &Error{Op: "inspect", Resource: c.secret(id), Kind: ErrNotFound}
	}
	if err != nil {
		return Metadata{}, err
	}
	began := time.Now()
	versions, err := c.Versions(ctx, id)
	if err != nil {
		return Metadata{}, err
	}
	for i, v := range versions {
		if v.Created.Before(began) {
			continue
		}
		// The list lags, so Versions has estimated this time. The estimate is too late, which never proves ownership.
		exact, err := c.api.GetSecretVersion(ctx, &secretmanagerpb.GetSecretVersionRequest{Name: c.version(id, v.Name)})
		if err == nil {
			versions[i].Created, versions[i].State = exact.GetCreateTime().AsTime(), stateOf(exact.GetState())
		}
	}
	created := secret.GetCreateTime().AsTime()
	return Metadata{ID: id, Created: created, Labels: secret.GetLabels(), Versions: versions, etag: secret.GetEtag()}, nil
}

// absent reports whether a secret is known not to exist. With a role on a name prefix, Google may deny requests for
// such a secret.
func (c *Client) absent(ctx context.Context, id string) bool {
	existing, err := c.List(ctx)
	return err == nil && !slices.Contains(existing, id)
}

// DeleteOwned deletes a secret that matches the proof, and otherwise returns an [owned.Kept]. A secret that does not
// exist is not an error.
func (c *Client) DeleteOwned(ctx context.Context, id string, proof Proof) error {
	secret, err := c.Inspect(ctx, id)
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if reason := proof.obstacle(secret); reason != "" {
		return c.Kept(reason, id)
	}
	err = attempt(ctx, "delete", c.secret(id), nil, func(ctx context.Context) error {
		return c.api.DeleteSecret(ctx, &secretmanagerpb.DeleteSecretRequest{Name: c.secret(id), Etag: secret.etag})
	})
	switch {
	case errors.Is(err, ErrNotFound):
		return nil
	case errors.Is(err, ErrState): // the etag is stale
		return c.Kept("another client has just changed it", id)
	}
	return err
}

// obstacle returns the reason why a secret must be kept, or "".
func (p Proof) obstacle(secret Metadata) string {
	enabled := 0
	for _, v := range secret.Versions {
		switch {
		case v.State == Destroyed:
		case p.Empty || !p.covers(v.Created):
			return fmt.Sprintf("nothing shows that vaultproof added its version %s of %s", v.Name, v.Created.UTC().Format(time.RFC3339))
		case v.State == Enabled:
			enabled++
		}
	}
	if p.Rotated && enabled > 1 {
		return fmt.Sprintf("it has %d enabled versions, and vaultproof leaves only one", enabled)
	}
	creator := secret.Labels[managedByLabel]
	labeled := creator == managedBy || creator == "terraform" && p.Module != "" && secret.Labels["vault"] == p.Module
	// An administrator may create the secrets in advance, so that vaultproof needs no permission to do so.
	provided := len(secret.Versions) > 0 && (p.From.IsZero() || !secret.Created.After(p.From))
	if !labeled && !provided {
		return "vaultproof did not create it"
	}
	return ""
}

// Kept returns the error for secrets that are not deleted, with the command that deletes them.
func (c *Client) Kept(reason string, ids ...string) *owned.Kept {
	words := shell.Quote(ids[0])
	for _, id := range ids[1:] {
		words += " " + shell.Quote(id)
	}
	project := " --project " + shell.Quote(c.project)
	if len(ids) == 1 {
		return &owned.Kept{Object: "secret " + ids[0], Reason: reason, Command: "gcloud secrets delete " + words + project}
	}
	return &owned.Kept{
		Object: fmt.Sprintf("%d secrets in project %s", len(ids), c.project), Reason: reason,
		Command: "for id in " + words + `; do gcloud secrets delete "$id"` + project + "; done",
	}
}
