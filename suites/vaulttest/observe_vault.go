package vaulttest

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// inventory is what Vault holds for a tenant.
type inventory struct {
	tokens, leases []lease
	secrets        map[string]int // the current version by path, without deleted secrets
}

// lease is a token or a database lease. issued is on the local clock.
type lease struct {
	issued  time.Time
	ttl     time.Duration
	age     time.Duration
	renewed bool // other than right after the login, as an init container does
}

// provisioner calls a function with a client that has the provisioner token.
type provisioner func(context.Context, func(*api.Client) error) error

// withPolicy calls do with a temporary token. As for the prober, the provisioner creates it, so no root token is needed.
func (withProvisioner provisioner) withPolicy(ctx context.Context, policy string, do func(*api.Client) error) error {
	name := fmt.Sprintf("vaultproof-vaulttest-%.8x", sha256.Sum256([]byte(policy))) // a repetition deletes leftovers
	role := vaultclient.Entry{Path: "auth/token/roles/" + name, Values: map[string]any{
		"allowed_policies": []string{name}, "orphan": true, "token_explicit_max_ttl": 600,
	}}
	cleanup := context.WithoutCancel(ctx)
	return withProvisioner(ctx, func(c *api.Client) (err error) {
		for _, entry := range []vaultclient.Entry{vaultclient.Policy(name, policy), role} {
			entry.Unique = true
			if err := entry.Create(ctx, c); err != nil {
				return err
			}
			defer func() { err = errors.Join(err, owned.Warn(entry.Delete(cleanup, c))) }()
		}
		token, err := c.Auth().Token().CreateWithRoleWithContext(ctx, &api.TokenCreateRequest{Policies: []string{name}}, name)
		if err != nil {
			return err
		}
		defer c.SetToken(c.Token())
		c.SetToken(token.Auth.ClientToken)
		return errors.Join(do(c), vaultclient.RevokeToken(cleanup, c, token.Auth.ClientToken))
	})
}

// inspect returns the inventories by namespace. It reads only metadata.
func inspect(ctx context.Context, withProvisioner provisioner, tenants map[string]Tenant) (map[string]inventory, error) {
	policy := `path "sys/leases/lookup" { capabilities = ["update"] }`
	for _, namespace := range slices.Sorted(maps.Keys(tenants)) {
		t := tenants[namespace]
		for _, path := range []string{t.KV + "/metadata", leaseIndex + "auth/" + t.AuthMount, leaseIndex + t.state.names.Database} {
			policy += fmt.Sprintf("\n"+`path "%s/*" { capabilities = ["read", "list", "sudo"] }`, path)
		}
	}
	found := map[string]inventory{}
	return found, withProvisioner.withPolicy(ctx, policy, func(c *api.Client) error {
		for namespace, t := range tenants {
			tokens, tokenErr := readLeases(ctx, c, "auth/"+t.AuthMount+"/", t.state.since)
			leases, leaseErr := readLeases(ctx, c, t.state.names.Database+"/", t.state.since)
			secrets, secretErr := readVersions(ctx, c, t.KV)
			if err := cmp.Or(tokenErr, leaseErr, secretErr); err != nil {
				return err
			}
			found[namespace] = inventory{tokens, leases, secrets}
		}
		return nil
	})
}

const leaseIndex = "sys/leases/lookup/"

// readLeases returns a sample of the valid leases under a prefix that were issued after a time on Vault's clock.
func readLeases(ctx context.Context, c *api.Client, prefix string, after time.Time) (leases []lease, err error) {
	ids, err := listAll(ctx, c, leaseIndex, prefix)
	for _, id := range ids[:min(len(ids), 50)] { // a client may log in for each request
		times, err := decode[leaseTimes](c.Sys().LookupWithContext(ctx, id))
		if err != nil && !vaultclient.HasStatus(err, http.StatusBadRequest) { // that means that it has just expired
			return nil, err
		}
		if times.Seconds > 0 && times.Issued.After(after) {
			age := times.Expires.Sub(times.Issued) - time.Duration(times.Seconds)*time.Second
			leases = append(leases, lease{
				issued: time.Now().Add(-age), age: age, ttl: times.Expires.Sub(latest(times.Issued, times.Renewed)),
				renewed: times.Renewed.Sub(times.Issued) > time.Second,
			})
		}
	}
	return leases, err
}

type leaseTimes struct {
	Issued  time.Time `json:"issue_time"`
	Renewed time.Time `json:"last_renewal"`
	Expires time.Time `json:"expire_time"`
	Seconds int       `json:"ttl"`
}

func readVersions(ctx context.Context, c *api.Client, mount string) (map[string]int, error) {
	paths, err := listAll(ctx, c, mount+"/metadata/", "")
	versions := map[string]int{}
	for _, path := range paths {
		metadata, err := c.KVv2(mount).GetMetadata(ctx, path)
		if err != nil {
			return nil, err
		}
		current := metadata.Versions[fmt.Sprint(metadata.CurrentVersion)]
		if !current.Destroyed && (current.DeletionTime.IsZero() || current.DeletionTime.After(time.Now())) {
			versions[mount+"/"+path] = metadata.CurrentVersion
		}
	}
	return versions, err
}

// listAll lists a directory recursively, and returns paths relative to root.
func listAll(ctx context.Context, c *api.Client, root, path string) (paths []string, err error) {
	if path != "" && !strings.HasSuffix(path, "/") {
		return []string{path}, nil
	}
	keys, err := vaultclient.List(ctx, c, root+path)
	for _, key := range keys {
		below, err := listAll(ctx, c, root, path+key)
		if err != nil {
			return nil, err
		}
		paths = append(paths, below...)
	}
	return paths, err
}

// decode converts the data of a response. It returns the zero value if nothing was found.
func decode[Data any](response *api.Secret, err error) (data Data, _ error) {
	if err != nil || response == nil {
		return data, err
	}
	text, _ := json.Marshal(response.Data) // it came from JSON
	err = json.Unmarshal(text, &data)
	return data, err
}
