package backup

import (
	"context"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

const autoSnapshots = "sys/storage/raft/snapshot-auto/"

// Automated finds the automated snapshots of Vault Enterprise. It does not read their configuration, which contains
// credentials.
func Automated(ctx context.Context, c *api.Client) (search Search) {
	names, err := walk.Keys(ctx, c, autoSnapshots+"config")
	search.Unchecked("for automated snapshots", err)
	for _, name := range names {
		source, path := Source{Name: "automated snapshot configuration " + name, AgeUnknown: true}, autoSnapshots+"status/"+name
		status, err := c.Logical().ReadWithContext(ctx, path)
		search.Unchecked(source.Name, err)
		if err == nil && status != nil {
			text := func(key string) string { s, _ := status.Data[key].(string); return s }
			if text("last_snapshot_error") != "" {
				source.Failure = "its last snapshot failed; see vault read " + path
			} else if at, err := time.Parse(time.RFC3339, text("last_snapshot_end")); err == nil && !at.IsZero() {
				source.Succeeded, source.AgeUnknown = at, false
			}
			if next, err := time.Parse(time.RFC3339, text("next_snapshot_start")); err == nil && !next.IsZero() {
				source.Overdue = next.Add(grace)
			}
		}
		if err == nil && source.AgeUnknown && source.Failure == "" {
			source.Caveat = "Vault reports no completed snapshot; see vault read " + path
		}
		search.Sources = append(search.Sources, source)
	}
	return search
}
