package vaultcopy

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// part is a category of Vault's contents.
type part string

const (
	partEngines  part = "secrets engines"
	partLogins   part = "logins"
	partPolicies part = "policies"
	partEntities part = "entities"
	partGroups   part = "groups"
	partTokens   part = "tokens"
	partLeases   part = "leases"
	partVersions part = "kv secrets"
)

// label is the name of a part in messages. The constants are also keys in the JSON output, so they cannot change.
func (p part) label() string {
	if p == partLogins {
		return "auth methods"
	}
	return string(p)
}

// order is the order in which parts are read and reported.
var order = []part{partEngines, partLogins, partPolicies, partEntities, partGroups, partTokens, partLeases, partVersions}

const (
	// maxLeases limits the leases compared, and maxLists the list requests made to find them.
	maxLeases, maxLists = 20_000, 500
	// maxSampledSecrets limits how many secrets of each kv engine have their versions compared.
	maxSampledSecrets = 25
)

// inventory holds Vault's contents by part and name, with values in a canonical form.
type inventory struct {
	has map[part]map[string]string
	// unread has the error for each part that could not be read.
	unread map[part]error
	// denied are the kv engines that the token may not read. has lacks only their secrets.
	denied deniedEngines
}

// deniedEngines are the paths of kv engines. As an error, it accompanies the secrets of the other engines.
type deniedEngines []string

func (d deniedEngines) Error() string {
	var paths []string
	for _, mount := range d {
		paths = append(paths, mount+"metadata/*")
	}
	return "the token lacks permission to list and read " + english.ListFirst(paths, 10)
}

// readers read the parts. like is the result of an earlier reading, if any.
var readers = map[part]func(ctx context.Context, client *api.Client, like map[string]string) (map[string]string, error){
	partEngines: func(ctx context.Context, client *api.Client, _ map[string]string) (map[string]string, error) {
		return mounts(client.Sys().ListMountsWithContext(ctx))
	},
	partLogins: func(ctx context.Context, client *api.Client, _ map[string]string) (map[string]string, error) {
		return mounts(client.Sys().ListAuthWithContext(ctx))
	},
	partPolicies: policies,
	partEntities: listed("identity/entity/id"),
	partGroups:   listed("identity/group/id"),
	partTokens:   listed("auth/token/accessors"),
	partLeases:   leases,
	partVersions: versions,
}

// errTooMany means that a part was not read because it would take too long.
var errTooMany = errors.New("too many to compare individually")

// mountsOnly returns the secrets engines and auth methods of the inventory, which take two requests to read.
func (i *inventory) mountsOnly() *inventory {
	has := maps.Clone(i.has)
	maps.DeleteFunc(has, func(p part, _ map[string]string) bool { return p != partEngines && p != partLogins })
	return &inventory{has: has, unread: i.unread}
}

// take reads the parts that like has, or all if it is nil. A failure to read one part does not affect the others.
func take(ctx context.Context, client *api.Client, like *inventory) (*inventory, error) {
	i := &inventory{has: map[part]map[string]string{}, unread: map[part]error{}}
	for _, p := range order {
		var known map[string]string
		if like != nil {
			known = like.has[p]
			if known == nil {
				continue
			}
		}
		found, err := readers[p](ctx, client, known)
		switch {
		case ctx.Err() != nil:
			return nil, fmt.Errorf("reading %s: %w", p, ctx.Err())
		case err != nil && !errors.As(err, &i.denied):
			i.unread[p] = err
		default:
			i.has[p] = found
		}
	}
	return i, nil
}

// takeWithRetry is take, repeated while Vault is unavailable: a leader election must not count as data loss.
func takeWithRetry(ctx context.Context, client *api.Client, like *inventory) (*inventory, error) {
	unavailable := func(err error) bool {
		if response, ok := errors.AsType[*api.ResponseError](err); ok {
			return response.StatusCode >= http.StatusInternalServerError
		}
		return !errors.Is(err, errTooMany)
	}
	for deadline := time.Now().Add(electionTimeout); ; {
		found, err := take(ctx, client, like)
		if err != nil || time.Now().After(deadline) || !slices.ContainsFunc(slices.Collect(maps.Values(found.unread)), unavailable) {
			return found, err
		}
		if pause(ctx, time.Second) != nil {
			return nil, fmt.Errorf("reading a copy: %w", ctx.Err())
		}
	}
}

// mounts omits the fields that depend on the Vault version.
func mounts(all map[string]*api.MountOutput, err error) (map[string]string, error) {
	if err != nil {
		return nil, err
	}
	found := map[string]string{}
	for path, m := range all {
		own := *m
		own.PluginVersion, own.RunningVersion, own.RunningSha256, own.DeprecationStatus = "", "", "", ""
		found[path] = canonical(own)
	}
	return found, nil
}

// canonical encodes a value as JSON with sorted keys.
func canonical(value any) string {
	text, _ := json.Marshal(value) // it was decoded from JSON
	return string(text)
}

func policies(ctx context.Context, client *api.Client, _ map[string]string) (map[string]string, error) {
	names, err := client.Sys().ListPoliciesWithContext(ctx)
	if err != nil {
		return nil, err
	}
	found := map[string]string{}
	for _, name := range names {
		text, err := client.Sys().GetPolicyWithContext(ctx, name)
		if err != nil {
			return nil, err
		}
		found[name] = canonical(map[string]string{"text": fmt.Sprintf("SHA-256 %.8x", sha256.Sum256([]byte(text)))})
	}
	return found, nil
}

// listed returns a reader for the keys under a path and their key_info.
func listed(path string) func(context.Context, *api.Client, map[string]string) (map[string]string, error) {
	return func(ctx context.Context, client *api.Client, _ map[string]string) (map[string]string, error) {
		answer, err := client.Logical().ListWithContext(ctx, path)
		found := map[string]string{}
		for _, name := range vaultclient.Keys(answer) {
			info, _ := answer.Data["key_info"].(map[string]any)
			found[name] = canonical(info[name])
		}
		return found, err
	}
}

// leases lists the leases of secrets. Token leases are covered by the tokens. A repeated reading has no limit, so that
// a few more leases (new ones, or those that a copy cannot revoke) do not prevent the comparison.
func leases(ctx context.Context, client *api.Client, like map[string]string) (map[string]string, error) {
	found := map[string]string{}
	lists, most := maxLists, maxLeases
	if like != nil {
		lists, most = math.MaxInt, math.MaxInt
	}
	err := walk(ctx, client, "sys/leases/lookup/", lists, func(id string) bool {
		found[id] = ""
		return len(found) < most
	}, "auth/")
	return found, err
}

// walk visits the keys under root recursively, skipping the paths in without. It returns errTooMany if visit returns
// false or the limit on list requests is reached.
func walk(ctx context.Context, client *api.Client, root string, most int, visit func(name string) bool, without ...string) error {
	folders := []string{""}
	for n := 0; len(folders) > 0; n++ {
		folder := folders[0]
		folders = folders[1:]
		if n == most {
			return errTooMany
		}
		names, err := vaultclient.List(ctx, client, root+folder)
		if err != nil {
			return err
		}
		for _, name := range names {
			switch path := folder + name; {
			case slices.Contains(without, path):
			case strings.HasSuffix(name, "/"):
				folders = append(folders, path)
			case !visit(path):
				return errTooMany
			}
		}
	}
	return nil
}

// versions reads the version numbers and timestamps of a sample of secrets in each kv engine. It reads no data.
func versions(ctx context.Context, client *api.Client, like map[string]string) (map[string]string, error) {
	if like != nil {
		return readVersions(ctx, client, slices.Collect(maps.Keys(like)))
	}
	engines, err := versionedEngines(ctx, client)
	if err != nil {
		return nil, err
	}
	found := map[string]string{}
	var denied deniedEngines
	for _, mount := range engines {
		sampled, err := sampleVersions(ctx, client, mount)
		switch {
		case vaultclient.Forbidden(err):
			denied = append(denied, mount)
		case err != nil:
			return nil, err
		}
		maps.Copy(found, sampled)
	}
	if len(denied) > 0 {
		return found, denied
	}
	return found, nil
}

// versionedEngines returns the paths of the kv engines of version 2.
func versionedEngines(ctx context.Context, client *api.Client) ([]string, error) {
	engines, err := client.Sys().ListMountsWithContext(ctx)
	maps.DeleteFunc(engines, func(_ string, m *api.MountOutput) bool { return m.Type != "kv" || m.Options["version"] != "2" })
	return slices.Sorted(maps.Keys(engines)), err
}

func sampleVersions(ctx context.Context, client *api.Client, mount string) (map[string]string, error) {
	var paths []string
	err := walk(ctx, client, mount+"metadata/", maxSampledSecrets, func(name string) bool {
		paths = append(paths, mount+"metadata/"+name)
		return len(paths) < maxSampledSecrets
	})
	if err != nil && !errors.Is(err, errTooMany) {
		return nil, err
	}
	return readVersions(ctx, client, paths)
}

func readVersions(ctx context.Context, client *api.Client, paths []string) (map[string]string, error) {
	found := map[string]string{}
	for _, path := range paths {
		secret, err := client.Logical().ReadWithContext(ctx, path)
		if err != nil {
			return nil, err
		}
		if secret == nil {
			continue // deleted since
		}
		found[path] = canonical(map[string]any{
			"version": secret.Data["current_version"], "oldest": secret.Data["oldest_version"],
			"created": secret.Data["created_time"], "updated": secret.Data["updated_time"],
		})
	}
	return found, nil
}
