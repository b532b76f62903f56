package sideeffects

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

type fields = map[string]any

// collections are the paths below which every entry is read, by the type of the mount.
var collections = map[string][]string{
	"system":     {"policies/acl/"},
	"identity":   {"entity/name/", "group/name/"},
	"jwt":        {"role/"},
	"approle":    {"role/"},
	"userpass":   {"users/"},
	"cert":       {"certs/"},
	"pki":        {"roles/"},
	"ssh":        {"roles/"},
	"totp":       {"keys/"},
	"token":      {"roles/"},
	"kubernetes": {"role/"},
	"database":   {"config/", "roles/"},
	"transit":    {"keys/"},
	"kv":         {""},
}

// vaultRecorder adds Vault's objects to a state.
type vaultRecorder struct {
	*api.Logical
	all State
}

func (r vaultRecorder) record(ctx context.Context) error {
	errs := []error{r.recordTokens(ctx), r.recordLeases(ctx)}
	for _, table := range []struct{ path, prefix string }{{"sys/mounts", ""}, {"sys/auth", "auth/"}, {"sys/audit", ""}} {
		mounts, err := r.ReadWithContext(ctx, table.path)
		if err != nil {
			return err
		}
		for path, entry := range mounts.Data {
			mount, _ := entry.(fields)
			r.add(table.path+"/"+path, mount)
			if table.path == "sys/audit" {
				errs = append(errs, r.recordAuditHash(ctx, path))
			}
			if options, _ := mount["options"].(fields); options["version"] == "2" {
				// The metadata shows each write. The load has many keys, and its mount itself is the difference.
				if !OfLoad.MatchString("Vault's " + path) {
					errs = append(errs, r.recordCollection(ctx, path+"metadata/"))
				}
				continue
			}
			for _, collection := range collections[fmt.Sprint(mount["type"])] {
				errs = append(errs, r.recordCollection(ctx, table.prefix+path+collection))
			}
		}
	}
	return errors.Join(errs...)
}

// recordAuditHash reveals a new salt, with which no earlier audit record can be found.
func (r vaultRecorder) recordAuditHash(ctx context.Context, device string) error {
	hash, err := r.WriteWithContext(ctx, "sys/audit-hash/"+device, fields{"input": "shop"})
	if err == nil {
		r.add("sys/audit-hash/"+device, hash.Data)
	}
	return err
}

func (r vaultRecorder) recordCollection(ctx context.Context, path string) error {
	return r.each(ctx, path, func(name string) error {
		entry, err := r.ReadWithContext(ctx, path+name)
		if entry != nil {
			r.add(path+name, entry.Data)
		}
		return err
	})
}

func (r vaultRecorder) recordTokens(ctx context.Context) error {
	return r.each(ctx, "auth/token/accessors/", func(accessor string) error {
		token, err := r.WriteWithContext(ctx, "auth/token/lookup-accessor", fields{"accessor": accessor})
		if vaultclient.Forbidden(err) {
			return nil // it has expired or is being revoked
		}
		if err != nil {
			return err
		}
		if token.Data["display_name"] == "token-terraform" && token.Data["explicit_max_ttl"] == json.Number("600") {
			return nil // side-effects.md permits these until they expire
		}
		delete(token.Data, "ttl")
		delete(token.Data, "accessor")
		r.add(fmt.Sprintf("token %.4x with the policies %s", sha256.Sum256([]byte(accessor)), token.Data["policies"]), token.Data)
		return nil
	})
}

func (r vaultRecorder) recordLeases(ctx context.Context) error {
	return r.each(ctx, "sys/leases/lookup/", func(id string) error {
		if !strings.HasPrefix(id, "auth/") { // recordTokens has these
			r.add("lease "+id, nil)
		}
		return nil
	})
}

// each calls visit with the relative path of each entry below path.
func (r vaultRecorder) each(ctx context.Context, path string, visit func(name string) error) error {
	list, err := r.ListWithContext(ctx, path)
	if err != nil || list == nil {
		return err
	}
	keys, _ := list.Data["keys"].([]any)
	for _, key := range keys {
		name := fmt.Sprint(key)
		if strings.HasSuffix(name, "/") {
			err = r.each(ctx, path+name, func(below string) error { return visit(name + below) })
		} else {
			err = visit(name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r vaultRecorder) add(name string, data fields) {
	object := map[string]string{}
	for key, value := range data {
		text, _ := json.Marshal(value) // it was decoded from JSON
		object[key] = string(text)
	}
	r.all["Vault's "+name] = object
}
