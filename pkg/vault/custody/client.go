package custody

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"path"
	"slices"
	"strconv"
	"sync"
	"time"

	"cloud.google.com/go/iam/apiv1/iampb"
	secretmanager "cloud.google.com/go/secretmanager/apiv1"
	"cloud.google.com/go/secretmanager/apiv1/secretmanagerpb"
)

// Client is a Store backed by Secret Manager's gRPC API. It is safe for concurrent use.
//
// Reads and lists are retried until ctx ends (60 s if it has no deadline): on UNAVAILABLE, starting
// within 100 ms, and with a longer backoff on RESOURCE_EXHAUSTED. Writes are never retried, because
// only the caller knows whether repeating one is safe.
//
// Secret Manager allows each project 600 list requests and 90,000 access requests per minute, so
// Client uses access requests where it can.
type Client struct {
	api     *secretmanager.Client
	project string
	region  string // of new secrets
}

var _ Store = (*Client)(nil)

// castagnoli is the polynomial of CRC32C.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Close releases the connection.
func (c *Client) Close() error {
	if err := c.api.Close(); err != nil {
		return fmt.Errorf("custody: closing the connection: %w", err)
	}
	return nil
}

func (c *Client) parent() string { return "projects/" + c.project }

func (c *Client) secret(id string) string { return c.parent() + "/secrets/" + id }

func (c *Client) version(id, version string) string { return c.secret(id) + "/versions/" + version }

// Create implements Store.
func (c *Client) Create(ctx context.Context, id string) error {
	return attempt(ctx, "create", c.secret(id), nil, func(ctx context.Context) error {
		_, err := c.api.CreateSecret(ctx, &secretmanagerpb.CreateSecretRequest{
			Parent:   c.parent(),
			SecretId: id,
			Secret: &secretmanagerpb.Secret{
				Labels:      map[string]string{managedByLabel: managedBy},
				Replication: replication(c.region),
			},
		})
		return err
	})
}

// replication returns user-managed replication in one region, or automatic replication if region is empty.
func replication(region string) *secretmanagerpb.Replication {
	if region == "" {
		return &secretmanagerpb.Replication{
			Replication: &secretmanagerpb.Replication_Automatic_{Automatic: &secretmanagerpb.Replication_Automatic{}},
		}
	}
	return &secretmanagerpb.Replication{Replication: &secretmanagerpb.Replication_UserManaged_{
		UserManaged: &secretmanagerpb.Replication_UserManaged{
			Replicas: []*secretmanagerpb.Replication_UserManaged_Replica{{Location: region}},
		},
	}}
}

// Add implements Store.
func (c *Client) Add(ctx context.Context, id string, payload []byte) (string, error) {
	sum := int64(crc32.Checksum(payload, castagnoli))
	var stored *secretmanagerpb.SecretVersion
	err := attempt(ctx, "add a version to", c.secret(id), payload, func(ctx context.Context) (err error) {
		stored, err = c.api.AddSecretVersion(ctx, &secretmanagerpb.AddSecretVersionRequest{
			Parent:  c.secret(id),
			Payload: &secretmanagerpb.SecretPayload{Data: payload, DataCrc32C: &sum},
		})
		return err
	})
	if err != nil {
		return "", err
	}
	if !stored.GetClientSpecifiedPayloadChecksum() {
		return "", &Error{Op: "add a version to", Resource: c.secret(id), Kind: ErrCorrupt,
			Err: errors.New("the server did not verify the payload's checksum"), Remedy: "read the version back before you rely on it"}
	}
	return path.Base(stored.GetName()), nil
}

// Read implements Store. Secret Manager guarantees read-after-write consistency only for access by
// version number; "latest" and the version list can lag by hours. Read therefore uses them only as
// a starting point and probes for newer versions.
func (c *Client) Read(ctx context.Context, id string) (Secret, error) {
	s, err := c.ReadVersion(ctx, id, "latest")
	switch {
	case err == nil:
		return c.rereadByNumber(ctx, id, s)
	case errors.Is(err, ErrState):
		// "latest" is the newest version in any state. It is disabled or destroyed, so find the newest enabled one.
		return c.enabled(ctx, id)
	case !errors.Is(err, ErrNotFound):
		return Secret{}, err
	}
	if s, err = c.ReadVersion(ctx, id, "1"); err != nil {
		return Secret{}, err
	}
	return c.newer(ctx, id, s)
}

// fewVersions is the number of versions that are read one by one before falling back to a list request.
const fewVersions = 8

// errMany ends the search for a secret's newest enabled version by number.
var errMany = errors.New("the secret has many versions")

// enabled reads the newest enabled version of a secret whose latest version is not enabled.
func (c *Client) enabled(ctx context.Context, id string) (Secret, error) {
	var newest Secret
	var damaged error // set if a version after newest is corrupt
	seen := 0
	err := c.readFrom(ctx, id, 1, func(_ string, s Secret, err error) error {
		switch {
		case seen == fewVersions:
			s.Payload.Wipe()
			return errMany
		case errors.Is(err, ErrCorrupt):
			damaged = err
		case err == nil:
			newest.Payload.Wipe()
			newest, damaged = s, nil
		case !errors.Is(err, ErrState):
			return err
		}
		seen++
		return nil
	})
	switch {
	case err == nil && damaged == nil && newest.Version != "":
		return newest, nil
	case err == nil && damaged == nil:
		return Secret{}, noneEnabled(c.secret(id), seen)
	}
	newest.Payload.Wipe()
	if errors.Is(err, errMany) {
		return c.enabledInList(ctx, id)
	}
	return Secret{}, cmp.Or(err, damaged)
}

// enabledInList is like enabled, for a secret with many versions.
func (c *Client) enabledInList(ctx context.Context, id string) (Secret, error) {
	versions, err := c.Versions(ctx, id)
	if err != nil {
		return Secret{}, err
	}
	for _, v := range versions {
		if v.State == Enabled {
			return c.ReadVersion(ctx, id, v.Name)
		}
	}
	return Secret{}, noneEnabled(c.secret(id), len(versions))
}

func noneEnabled(secret string, versions int) error {
	return &Error{Op: "read", Resource: secret, Kind: ErrNotFound,
		Err: fmt.Errorf("none of its %d versions is enabled", versions), Remedy: "enable a version or add one"}
}

// rereadByNumber reads the version that "latest" returned again by number, or a newer enabled version. If the secret
// was deleted and recreated, "latest" may still return a payload of the old secret.
func (c *Client) rereadByNumber(ctx context.Context, id string, latest Secret) (Secret, error) {
	latest.Payload.Wipe()
	var same Secret
	var sameErr error
	var wg sync.WaitGroup
	wg.Go(func() { same, sameErr = c.ReadVersion(ctx, id, latest.Version) })
	s, err := c.newer(ctx, id, Secret{Version: latest.Version})
	wg.Wait()
	switch {
	case err != nil || s.Version != latest.Version:
		same.Payload.Wipe()
		return s, err
	case errors.Is(sameErr, ErrNotFound) || errors.Is(sameErr, ErrState):
		return c.enabled(ctx, id)
	}
	return same, sameErr
}

// newer returns the newest enabled version after s, or s if there is none.
func (c *Client) newer(ctx context.Context, id string, s Secret) (Secret, error) {
	err := c.readFrom(ctx, id, number(s.Version)+1, func(_ string, next Secret, err error) error {
		if errors.Is(err, ErrState) {
			return nil
		}
		s.Payload.Wipe()
		s = next
		return err
	})
	if err != nil {
		return Secret{}, err
	}
	return s, nil
}

// readFrom reads consecutive versions, starting at number, until one does not exist.
func (c *Client) readFrom(ctx context.Context, id string, number int, visit func(version string, s Secret, err error) error) error {
	for ; ; number++ {
		version := strconv.Itoa(number)
		s, err := c.ReadVersion(ctx, id, version)
		if errors.Is(err, ErrNotFound) {
			return nil
		}
		if err := visit(version, s, err); err != nil {
			return err
		}
	}
}

// ReadVersion returns a version by number, or the newest version in any state for "latest". It
// returns ErrState if the version is disabled or destroyed.
func (c *Client) ReadVersion(ctx context.Context, id, version string) (Secret, error) {
	name := c.version(id, version)
	var got *secretmanagerpb.AccessSecretVersionResponse
	err := attempt(ctx, "read", name, nil, func(ctx context.Context) (err error) {
		got, err = c.api.AccessSecretVersion(ctx, &secretmanagerpb.AccessSecretVersionRequest{Name: name}, retried(ctx))
		return err
	})
	if err != nil {
		return Secret{}, err
	}
	payload := got.GetPayload()
	data := payload.GetData()
	if payload == nil || payload.DataCrc32C == nil || int64(crc32.Checksum(data, castagnoli)) != payload.GetDataCrc32C() {
		return Secret{}, &Error{Op: "read", Resource: c.secret(id) + "/versions/" + path.Base(got.GetName()), Kind: ErrCorrupt,
			Err:    errors.New("the payload does not match its CRC32C checksum"),
			Remedy: "retry the read; if the error persists, restore this version from a backup"}
	}
	return Secret{Payload: data, Version: path.Base(got.GetName())}, nil
}

// Versions implements Store. If the caller can access payloads, the result also includes versions
// that Secret Manager does not list yet.
func (c *Client) Versions(ctx context.Context, id string) ([]Version, error) {
	out, listErr := c.listed(ctx, id)
	if listErr != nil && !errors.Is(listErr, ErrNotFound) {
		return nil, listErr
	}
	newest := 0
	if len(out) > 0 {
		newest = number(out[0].Name)
	}
	err := c.readFrom(ctx, id, newest+1, func(version string, s Secret, err error) error {
		s.Payload.Wipe()
		v := Version{Name: version, State: Enabled, Created: time.Now()} // not listed yet, so it is recent
		switch {
		case errors.Is(err, ErrState):
			v.State = Disabled
		case err != nil && !errors.Is(err, ErrCorrupt):
			return err
		}
		out = slices.Insert(out, 0, v)
		return nil
	})
	switch {
	case err != nil && !errors.Is(err, ErrDenied):
		return nil, err
	case len(out) == 0:
		return nil, listErr
	}
	return out, nil
}

// listed returns the versions that a list request reports, newest first.
func (c *Client) listed(ctx context.Context, id string) ([]Version, error) {
	var out []Version
	err := attempt(ctx, "list the versions of", c.secret(id), nil, func(ctx context.Context) error {
		it := c.api.ListSecretVersions(ctx, &secretmanagerpb.ListSecretVersionsRequest{Parent: c.secret(id)}, retried(ctx))
		for v, err := range it.All() {
			if err != nil {
				return err
			}
			out = append(out, Version{
				Name: path.Base(v.GetName()), State: stateOf(v.GetState()), Created: v.GetCreateTime().AsTime(), Etag: v.GetEtag(),
			})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(out, func(a, b Version) int { return number(b.Name) - number(a.Name) })
	return out, nil
}

// List implements Store.
func (c *Client) List(ctx context.Context) ([]string, error) {
	var out []string
	err := attempt(ctx, "list the secrets of", c.parent(), nil, func(ctx context.Context) error {
		it := c.api.ListSecrets(ctx, &secretmanagerpb.ListSecretsRequest{Parent: c.parent()}, retried(ctx))
		for s, err := range it.All() {
			if err != nil {
				return err
			}
			out = append(out, path.Base(s.GetName()))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(out)
	return out, nil
}

// Disable implements Store.
func (c *Client) Disable(ctx context.Context, id, version string) error {
	_, err := c.SetEnabled(ctx, id, Version{Name: version}, false)
	return err
}

// Enable makes a disabled version readable again.
func (c *Client) Enable(ctx context.Context, id, version string) error {
	_, err := c.SetEnabled(ctx, id, Version{Name: version}, true)
	return err
}

// SetEnabled enables or disables a version, and returns its new etag. If the version's Etag is set and no longer
// current, it changes nothing and returns ErrState, as it does for a destroyed version. Unlike a list, which can be
// outdated, the etag therefore shows reliably that no other client has changed the version.
func (c *Client) SetEnabled(ctx context.Context, id string, v Version, enabled bool) (etag string, err error) {
	name, op := c.version(id, v.Name), "disable"
	if enabled {
		op = "enable"
	}
	var changed *secretmanagerpb.SecretVersion
	err = attempt(ctx, op, name, nil, func(ctx context.Context) (err error) {
		if enabled {
			changed, err = c.api.EnableSecretVersion(ctx, &secretmanagerpb.EnableSecretVersionRequest{Name: name, Etag: v.Etag})
			return err
		}
		changed, err = c.api.DisableSecretVersion(ctx, &secretmanagerpb.DisableSecretVersionRequest{Name: name, Etag: v.Etag})
		return err
	})
	return changed.GetEtag(), err
}

// Destroy implements Store.
func (c *Client) Destroy(ctx context.Context, id, version string) error {
	return attempt(ctx, "destroy", c.version(id, version), nil, func(ctx context.Context) error {
		_, err := c.api.DestroySecretVersion(ctx, &secretmanagerpb.DestroySecretVersionRequest{Name: c.version(id, version)})
		return err
	})
}

// Delete removes a secret and all its versions. It returns ErrNotFound if the secret does not
// exist. vaultproof itself uses [Client.DeleteOwned].
func (c *Client) Delete(ctx context.Context, id string) error {
	return attempt(ctx, "delete", c.secret(id), nil, func(ctx context.Context) error {
		return c.api.DeleteSecret(ctx, &secretmanagerpb.DeleteSecretRequest{Name: c.secret(id)})
	})
}

// ReadOnly reports whether the caller may read a secret, but not add versions to it.
func (c *Client) ReadOnly(ctx context.Context, id string) (readOnly bool, err error) {
	const read, add = "secretmanager.versions.access", "secretmanager.versions.add"
	request := &iampb.TestIamPermissionsRequest{Resource: c.secret(id), Permissions: []string{read, add}}
	err = attempt(ctx, "test the permissions on", c.secret(id), nil, func(ctx context.Context) error {
		granted, err := c.api.TestIamPermissions(ctx, request, retried(ctx))
		readOnly = slices.Equal(granted.GetPermissions(), []string{read})
		return err
	})
	return readOnly, err
}

// API returns the underlying Secret Manager client, for calls that Store does not cover, such as
// IAM policies and labels.
func (c *Client) API() *secretmanager.Client { return c.api }

// attempt runs call and turns its error into an *Error.
func attempt(ctx context.Context, op, resource string, secret []byte, call func(context.Context) error) error {
	var last error
	err := call(context.WithValue(ctx, lastKey{}, &last))
	return wrap(op, resource, err, last, secret)
}

func stateOf(s secretmanagerpb.SecretVersion_State) State {
	switch s {
	case secretmanagerpb.SecretVersion_ENABLED:
		return Enabled
	case secretmanagerpb.SecretVersion_DISABLED:
		return Disabled
	case secretmanagerpb.SecretVersion_DESTROYED:
		return Destroyed
	}
	return State(s.String())
}

// number parses a version number. It returns 0 for any other name, which then sorts last.
func number(name string) int {
	n, _ := strconv.Atoi(name)
	return n
}
