package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/base/shell"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// kvStore is the KV secrets engine that the test created for a tenant.
type kvStore struct {
	withProvisioner provisioner
	mount           vaultclient.Mount
}

// do calls an operation if the mount is still the one that the test created. It uses a temporary token, because Verify
// revokes the tenant's tokens, and counts them as the application's.
func (k kvStore) do(ctx context.Context, operation func(context.Context, *api.Client) error) error {
	policy := fmt.Sprintf(`path "sys/mounts" { capabilities = ["read"] }
path "%[1]s/metadata/*" { capabilities = ["read", "list"] }
path "%[1]s/data/*" { capabilities = ["read", "update"] }`, k.mount.Path)
	permanent := func(err error) bool { return owned.IsKept(err) || vaultclient.Forbidden(err) }
	retry := kube.Retry{Interval: time.Second, Timeout: time.Minute, Permanent: permanent} // outlasts an election
	return retry.Do(ctx, func(ctx context.Context) error {
		return k.withProvisioner.withPolicy(ctx, policy, func(c *api.Client) error {
			_, err := k.mount.Verify(ctx, c)
			if err != nil {
				return err
			}
			return operation(ctx, c)
		})
	})
}

func (k kvStore) readAll(ctx context.Context) (secrets []*storedSecret, err error) {
	err = k.do(ctx, func(ctx context.Context, c *api.Client) error {
		secrets = nil
		versions, err := readVersions(ctx, c, k.mount.Path)
		if err != nil {
			return err
		}
		for _, path := range slices.Sorted(maps.Keys(versions)) {
			data, version, err := k.read(ctx, c, path)
			if err != nil {
				return err
			}
			if data != nil {
				secrets = append(secrets, &storedSecret{
					path: path, original: data, current: data, originalVersion: version, version: version,
				})
			}
		}
		return nil
	})
	return secrets, err
}

// read returns no data for a deleted secret.
func (k kvStore) read(ctx context.Context, c *api.Client, path string) (map[string]any, int, error) {
	secret, err := c.KVv2(k.mount.Path).Get(ctx, k.name(path))
	if errors.Is(err, api.ErrSecretNotFound) {
		return nil, 0, nil
	}
	if err != nil {
		return nil, 0, err
	}
	return secret.Data, secret.VersionMetadata.Version, nil
}

func (k kvStore) name(path string) string { return strings.TrimPrefix(path, k.mount.Path+"/") }

// replace follows the rule of package owned. Its proof is the version and the data that Verify last read or wrote, and
// check-and-set rejects a write that follows the comparison.
func (k kvStore) replace(ctx context.Context, secret *storedSecret, data map[string]any) error {
	return k.do(ctx, func(ctx context.Context, c *api.Client) error {
		stored, version, err := k.read(ctx, c, secret.path)
		if err != nil {
			return err
		}
		if secret.unconfirmed != nil && version == secret.version+1 && sameData(stored, secret.unconfirmed) {
			secret.current, secret.version = stored, version
		}
		secret.unconfirmed = nil
		if version != secret.version || !sameData(stored, secret.current) {
			return &owned.Kept{
				Object: "the secret " + secret.path, Reason: "another client changed it during Verify",
				Command: fmt.Sprintf("vault kv rollback -mount=%s -version=%d %s",
					shell.Quote(k.mount.Path), secret.originalVersion, shell.Quote(k.name(secret.path))),
			}
		}
		if sameData(stored, data) {
			return nil
		}
		secret.unconfirmed = data
		_, err = c.KVv2(k.mount.Path).Put(ctx, k.name(secret.path), data, api.WithCheckAndSet(version))
		if err == nil {
			secret.current, secret.version, secret.unconfirmed = data, version+1, nil
		}
		return err
	})
}

func sameData(a, b map[string]any) bool { return reflect.DeepEqual(a, b) }
