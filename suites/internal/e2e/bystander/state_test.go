//go:build e2e

package bystander

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/fixtures/harness"
	"github.com/vaultproof/vaultproof/fixtures/sabotage"
	"github.com/vaultproof/vaultproof/pkg/stack"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// settleTimeout is how long a difference may remain after a scenario. Kubernetes deletes pods and namespaces
// asynchronously, and Vault revokes leases in the background.
const settleTimeout = time.Minute

// state has the fields of each object. It omits what every run may change: the active pod and the audit log.
type state = sabotage.Inventory

// permitted is a set of the other changes that side-effects.md lists.
type permitted int

const (
	// restart replaces Vault's pods, with the same image.
	restart permitted = 1 << iota
	// leaveLoad leaves the load's objects in Vault, as a killed run does.
	leaveLoad
	// editTemplate adds revisions to Vault's StatefulSet. It is for a scenario whose operator edits the pod template.
	editTemplate
)

// ofLoad matches the load's mounts with their contents, and its policies, token roles and tokens. The names of those
// end with the start of the cluster ID.
var ofLoad = regexp.MustCompile(`^Vault's .*vaultproof-(probe(|-transit|-ssh)/|(probe|metrics|reader)-[0-9a-f]{8})`)

// differences lists the changes that are not permitted. The load of an earlier killed run may always disappear.
func (p permitted) differences(before, after state) []string {
	before, after = maps.Clone(before), maps.Clone(after)
	maps.DeleteFunc(after, func(name string, _ map[string]string) bool {
		_, existed := before[name]
		return ofLoad.MatchString(name) && (existed || p&leaveLoad != 0) || p.covers(name)
	})
	maps.DeleteFunc(before, func(name string, _ map[string]string) bool {
		return ofLoad.MatchString(name) || p.covers(name)
	})
	return before.Compare(after)
}

const containerPrefix = "the container of pod "

// covers reports whether any change to an object is permitted.
func (p permitted) covers(name string) bool {
	return p&restart != 0 && strings.HasPrefix(name, containerPrefix) ||
		p&editTemplate != 0 && strings.HasPrefix(name, "controllerrevisions.apps "+vaultNamespace+"/")
}

func (s *site) record(ctx context.Context) (state, error) {
	all, err := sabotage.Take(ctx, s.client)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(all, func(object string, _ map[string]string) bool { return changesByItself(object) })
	return all, errors.Join(
		s.recordPods(ctx, all), s.recordDatabase(ctx, all), s.recordKeyStore(ctx, all),
		s.asRoot(ctx, func(c *api.Client) error { return vaultRecorder{c.Logical(), all}.record(ctx) }))
}

func (s *site) mustRecord(t *testing.T) (recorded state) {
	t.Helper()
	await(t, "recording the state", func(ctx context.Context) (err error) {
		recorded, err = s.record(ctx)
		return err
	})
	return recorded
}

// requireUnchanged fails the test with each difference that remains.
func (s *site) requireUnchanged(t *testing.T, before state, p permitted) {
	t.Helper()
	timeout := settleTimeout
	if t.Failed() {
		timeout /= 4 // the result no longer depends on it
	}
	err := harness.Poll(context.Background(), time.Second, timeout, func(ctx context.Context) error {
		after, err := s.record(ctx)
		if err != nil {
			return fmt.Errorf("recording the state: %w", err)
		}
		if differences := p.differences(before, after); len(differences) > 0 {
			return fmt.Errorf("side-effects.md does not permit these changes:\n%s", strings.Join(differences, "\n"))
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// changesByItself reports whether an object may belong to a CronJob of the hardened stack or to the volume provisioner.
// A replaced volume still shows in its PVC.
func changesByItself(object string) bool {
	resource, name, _ := strings.Cut(object, " ")
	namespace, _, _ := strings.Cut(name, "/")
	switch resource {
	case "persistentvolumes":
		return true
	case "pods", "jobs.batch", "persistentvolumeclaims":
		return namespace == stack.DefaultNamespace || namespace == "local-path-storage"
	}
	return false
}

// recordPods adds what package sabotage omits from pods.
func (s *site) recordPods(ctx context.Context, all state) error {
	pods, err := s.target.State(ctx)
	if err != nil {
		return err
	}
	for _, p := range pods {
		if p.Err != nil {
			return fmt.Errorf("reading the state of pod %s: %w", p.Pod.Name, p.Err)
		}
		all["Vault in pod "+p.Pod.Name] = map[string]string{
			"image": s.target.ImageIn(p.Pod.Spec), "version": p.Version, "sealed": strconv.FormatBool(p.Sealed),
		}
		for _, container := range p.Pod.Status.ContainerStatuses {
			all[containerPrefix+p.Pod.Name] = map[string]string{"ID": container.ContainerID}
		}
	}
	return nil
}

func (s *site) recordDatabase(ctx context.Context, all state) error {
	accounts, err := s.databaseAccounts(ctx)
	for _, name := range accounts {
		all["database account "+name] = nil
	}
	return err
}

func (s *site) recordKeyStore(ctx context.Context, all state) error {
	ids, err := s.keyStore.List(ctx)
	if err != nil {
		return err
	}
	for _, id := range ids {
		versions, err := s.keyStore.Versions(ctx, id)
		if err != nil {
			return err
		}
		secret := map[string]string{}
		for _, v := range versions {
			secret["version "+v.Name] = fmt.Sprintf("%s, created at %s", v.State, v.Created.Format(time.RFC3339Nano))
		}
		all["key store secret "+id] = secret
	}
	return nil
}

// collections are the paths below which every entry is read, by the type of the mount.
var collections = map[string][]string{
	"system":     {"policies/acl/"},
	"identity":   {"entity/name/"},
	"token":      {"roles/"},
	"kubernetes": {"role/"},
	"database":   {"config/", "roles/"},
	"transit":    {"keys/"},
	"kv":         {""},
}

// vaultRecorder adds Vault's objects to a state.
type vaultRecorder struct {
	*api.Logical
	all state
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
				continue // only vaultproof mounts this version of kv, and the mount itself is then the difference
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
		if target.HasStatus(err, http.StatusForbidden) {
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
