package fill

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/vault/api"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/size"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const (
	prefix = "synthetic-"
	// Raft commits concurrent writes together. Tokens gain the most, because Vault serializes most other objects.
	concurrency, tokenConcurrency = 6, 64
	// secretBytes is the size of each secret that adds to the data.
	secretBytes = 64 << 10
	// tokenTTL is below the week from which OPS-13 reports that tokens accumulate.
	tokenTTL = "144h"
)

// writer creates the objects that a Vault lacks. Except for the IDs that Vault assigns, they are the same in every run.
type writer struct {
	plan   *Plan
	client *api.Client
	log    *slog.Logger
	// readDisk is nil if the database cannot be measured, as with external storage.
	readDisk func(context.Context) (size.Disk, error)
}

// createFunc creates the object with a name.
type createFunc func(ctx context.Context, name string) error

// fields is the body of a request.
type fields = map[string]any

func (w *writer) write(ctx context.Context) error {
	type stage []func(context.Context) error
	// Vault creates one mount at a time, and each would wait behind the concurrent writes of the first stage.
	// The data is last, because all other objects count toward it.
	for _, steps := range []stage{{w.policies, w.entities, w.groups, w.tokens}, {w.mounts}, {w.aliases}, {w.data}} {
		var group errgroup.Group
		for _, step := range steps {
			group.Go(func() error { return step(ctx) })
		}
		err := group.Wait()
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *writer) put(ctx context.Context, path string, body fields) error {
	_, err := w.client.Logical().WriteWithContext(ctx, path, body)
	return err
}

// add creates n objects, whose names are stem and the lowest numbers that are not in use.
func (w *writer) add(ctx context.Context, what, stem string, existing []string, n int64, create createFunc) error {
	used := sets.New(existing...)
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)
	if report.Quantity(what) == report.Tokens {
		group.SetLimit(tokenConcurrency)
	}
	for number, started := 0, int64(0); started < n && running.Err() == nil; number++ {
		name := fmt.Sprint(stem, number)
		if used.HasAny(name, name+"/") {
			continue
		}
		if started%max(n/20, 50) == 0 {
			w.log.Info(fmt.Sprintf("%s: %d of %d", what, started, n))
		}
		started++
		group.Go(func() error { return create(ctx, name) }) // a canceled request could leave half an object
	}
	err := cmp.Or(group.Wait(), ctx.Err())
	if err != nil {
		return fmt.Errorf("creating %s: %w", what, err)
	}
	return nil
}

// addMissing creates the objects that a collection lacks.
func (w *writer) addMissing(ctx context.Context, q report.Quantity, create createFunc) error {
	existing, err := walk.Keys(ctx, w.client, size.Lists[q])
	if err != nil {
		return err
	}
	return w.add(ctx, string(q), prefix, existing, w.plan.Counts[q]-int64(len(existing)), create)
}

func (w *writer) mounts(ctx context.Context) error {
	existing, err := size.Mounts(ctx, w.client)
	if err != nil {
		return err
	}
	marker := "sys/mounts/" + size.FillMount
	if existing[size.FillMount] != nil {
		marker += "tune"
	}
	err = w.put(ctx, marker, fields{"type": "kv", "description": w.plan.Synthetic})
	counts, paths := size.CountByType(existing), slices.Collect(maps.Keys(existing))
	for _, mountType := range mountTypes {
		if err != nil {
			break
		}
		plugin, isAuth := strings.CutPrefix(mountType, "auth/")
		endpoint, stem := "sys/mounts/", prefix+plugin+"-"
		if isAuth {
			endpoint, stem = "sys/", "auth/"+stem
		}
		missing := w.plan.Mounts[mountType] - counts[mountType]
		err = w.add(ctx, mountType+" mounts", stem, paths, missing, func(ctx context.Context, path string) error {
			return w.put(ctx, endpoint+path, fields{"type": plugin})
		})
	}
	return err
}

func (w *writer) policies(ctx context.Context) error {
	return w.addMissing(ctx, report.Policies, func(ctx context.Context, name string) error {
		return w.client.Sys().PutPolicyWithContext(ctx, name, fmt.Sprintf(`path "%s/*" { capabilities = ["read"] }`, name))
	})
}

// entities saves half of the writes while aliases are missing too: Vault creates an entity for an alias that has none.
func (w *writer) entities(ctx context.Context) error {
	methods, methodsErr := w.client.Sys().ListAuthWithContext(ctx)
	aliases, err := walk.Keys(ctx, w.client, size.Lists[report.Aliases])
	if err := cmp.Or(methodsErr, err); err != nil {
		return err
	}
	var created atomic.Int64
	return w.addMissing(ctx, report.Entities, func(ctx context.Context, name string) error {
		n := created.Add(1)
		if int64(len(aliases))+n <= w.plan.Counts[report.Aliases] {
			alias := fmt.Sprintf("%s%d-%d", prefix, len(aliases), n) // differs from those of an earlier fill
			return w.put(ctx, "identity/entity-alias", fields{"name": alias, "mount_accessor": methods["token/"].Accessor})
		}
		return w.put(ctx, "identity/entity", fields{"name": name})
	})
}

func (w *writer) groups(ctx context.Context) error {
	return w.addMissing(ctx, report.Groups, func(ctx context.Context, name string) error {
		return w.put(ctx, "identity/group", fields{"name": name})
	})
}

// aliases gives each entity an alias on one auth mount after another, because it can have only one on each.
func (w *writer) aliases(ctx context.Context) error {
	mounts, mountsErr := size.Mounts(ctx, w.client)
	entities, entitiesErr := walk.Keys(ctx, w.client, "identity/entity/id")
	list, err := w.client.Logical().ListWithContext(ctx, size.Lists[report.Aliases])
	if err := cmp.Or(mountsErr, entitiesErr, err); err != nil {
		return err
	}
	taken := sets.New[string]()
	if list != nil {
		existing, _ := list.Data["key_info"].(fields)
		for _, info := range existing {
			alias, _ := info.(fields)
			taken.Insert(fmt.Sprint(alias["mount_accessor"], alias["canonical_id"]))
		}
	}
	missing := map[string]fields{}
	for path, mount := range mounts {
		if path != "auth/token/" && !strings.HasPrefix(path, "auth/"+prefix) {
			continue
		}
		for _, id := range entities {
			if int64(len(taken)+len(missing)) < w.plan.Counts[report.Aliases] && !taken.Has(mount.Accessor+id) {
				missing[fmt.Sprint(len(missing))] = fields{"name": prefix + id, "canonical_id": id, "mount_accessor": mount.Accessor}
			}
		}
	}
	return w.add(ctx, "aliases", "", nil, int64(len(missing)), func(ctx context.Context, number string) error {
		return w.put(ctx, "identity/entity-alias", missing[number])
	})
}

// tokens creates orphans, which outlive the token of the fill. Their policy does not exist, so they grant nothing.
func (w *writer) tokens(ctx context.Context) error {
	return w.addMissing(ctx, report.Tokens, func(ctx context.Context, _ string) error {
		return w.put(ctx, "auth/token/create-orphan", fields{"policies": []string{"vaultproof-fill"}, "no_default_policy": true, "ttl": tokenTTL})
	})
}

// data approaches the size in rounds, because the database grows by more than a secret's size.
func (w *writer) data(ctx context.Context) error {
	for {
		existing, err := walk.Keys(ctx, w.client, size.FillMount)
		var disk size.Disk
		if err == nil && w.readDisk != nil {
			disk, err = w.readDisk(ctx)
		}
		want := w.plan.Counts[report.Data]
		missing := want - max(disk.Data, int64(len(existing))*secretBytes)
		if err != nil || missing <= want/50 {
			return err
		}
		err = w.add(ctx, "secrets", prefix, existing, missing*3/4/secretBytes+1, func(ctx context.Context, name string) error {
			value := make([]byte, secretBytes*3/4)                          // before Base64
			_, _ = rand.NewChaCha8(sha256.Sum256([]byte(name))).Read(value) // it never fails
			return w.put(ctx, size.FillMount+name, fields{"value": value})
		})
		if err != nil {
			return err
		}
	}
}
