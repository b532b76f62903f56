package snapshot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
)

// Drill is the result of a cluster's last restore drill. It is stored with the snapshots as drill-<cluster>.json, where
// the active pod's sidecar reads it.
type Drill struct {
	Snapshot string    `json:"snapshot"` // its name
	At       time.Time `json:"at"`
	Seconds  float64   `json:"seconds"`         // from the empty Vault to the active one
	Error    string    `json:"error,omitempty"` // why the restore failed; empty on success
	// Restored is the newest snapshot that did restore; empty if none has. It is never deleted.
	Restored string `json:"restored,omitempty"`
}

func drillName(cluster string) string { return "drill-" + short(cluster) + ".json" }

// ReadDrill returns the result of a cluster's last drill, or the zero value if there was none.
func ReadDrill(ctx context.Context, store objectstore.Store, cluster string) (d Drill, err error) {
	name := drillName(cluster)
	r, err := store.Get(ctx, name)
	if errors.Is(err, objectstore.ErrNotFound) {
		return Drill{}, nil
	} else if err != nil {
		return Drill{}, err
	}
	defer r.Close()
	raw, err := io.ReadAll(io.LimitReader(r, small))
	if err != nil {
		return Drill{}, fmt.Errorf("reading %s: %w", store.URL(name), err)
	}
	if err := json.Unmarshal(raw, &d); err != nil {
		return Drill{}, fmt.Errorf("%s is not a valid restore drill result, delete it: %w", store.URL(name), err)
	}
	return d, nil
}

// Write stores the result for the snapshot's cluster.
func (d Drill) Write(ctx context.Context, store objectstore.Store) error {
	_, cluster, ok := taken(d.Snapshot)
	if !ok {
		return fmt.Errorf("%s is not a valid snapshot name", d.Snapshot)
	}
	raw, err := json.Marshal(d)
	if err != nil {
		return fmt.Errorf("encoding the restore drill result: %w", err)
	}
	return store.Put(ctx, drillName(cluster), strings.NewReader(string(raw)))
}

// Named describes a snapshot by its name, without its size. Cluster and At are empty unless [Name] produced the name.
func Named(name string) Found {
	at, cluster, ok := taken(name)
	if !ok {
		return Found{Name: name}
	}
	return Found{Name: name, Cluster: cluster, At: at}
}

// Found is a snapshot in a store.
type Found struct {
	Name    string
	Cluster string    // prefix of the cluster ID
	At      time.Time // when it was taken, by the store's clock
	Size    int64     // bytes
}
