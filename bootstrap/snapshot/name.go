package snapshot

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

const (
	prefix, suffix = "vault-", ".snap"
	stamp          = "20060102T150405Z"
)

// Name returns a snapshot's name: vault-<UTC time>-<Raft index>-<series>.snap. Names sort by time.
func Name(at time.Time, index uint64, cluster string) string {
	return prefix + at.UTC().Format(stamp) + "-" + strconv.FormatUint(index, 10) + "-" + short(cluster) + suffix
}

// short returns a prefix of a cluster's UUID that is long enough to distinguish clusters that share a store.
func short(cluster string) string {
	start, _, _ := strings.Cut(cluster, "-")
	return start
}

// taken parses the time and the cluster from a name. ok is false if the name is not in Name's format.
func taken(name string) (at time.Time, cluster string, ok bool) {
	middle, hasPrefix := strings.CutPrefix(name, prefix)
	middle, hasSuffix := strings.CutSuffix(middle, suffix)
	parts := strings.Split(middle, "-")
	// Reject fractional seconds, which would break the sort order.
	if !hasPrefix || !hasSuffix || len(parts) != 3 || len(parts[0]) != len(stamp) || parts[2] == "" {
		return time.Time{}, "", false
	}
	at, err := time.Parse(stamp, parts[0])
	_, indexErr := strconv.ParseUint(parts[1], 10, 64)
	return at, parts[2], err == nil && indexErr == nil
}

// ErrNone means that the store holds no snapshot.
var ErrNone = errors.New("there is no snapshot named vault-*.snap")

// List returns a cluster's snapshots, or all snapshots if cluster is empty, oldest first. Future-dated snapshots count
// as the oldest. Objects with other names are ignored.
func List(ctx context.Context, store objectstore.Store, cluster string) ([]objectstore.Object, error) {
	all, err := list(ctx, store, cluster)
	out := make([]objectstore.Object, 0, len(all))
	for _, d := range all {
		out = append(out, d.Object)
	}
	return out, err
}

func list(ctx context.Context, store objectstore.Store, cluster string) ([]dated, error) {
	all, err := store.List(ctx, prefix)
	if err != nil {
		return nil, err
	}
	return date(store, slices.DeleteFunc(all, func(o objectstore.Object) bool {
		_, of, ok := taken(o.Name)
		return !ok || cluster != "" && of != short(cluster)
	})), nil
}
