// Package size counts what a Vault stores, as far as the permissions of a run allow. Importing it adds the size to
// every report.
package size

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// FillMount marks a Vault with synthetic data. Its description states what that data does not imitate.
const FillMount = "vaultproof-fill/"

// maxListed is the size above which a collection is not listed, because Vault cannot page a list.
const maxListed = 50_000

// Counts lacks the quantities that are unknown.
type Counts = map[report.Quantity]int64

// Lists has the path that lists each collection.
var Lists = map[report.Quantity]string{
	report.Policies: "sys/policies/acl",
	report.Entities: "identity/entity/name",
	report.Aliases:  "identity/entity-alias/id",
	report.Groups:   "identity/group/name",
	report.Tokens:   "auth/token/accessors",
}

// builtIn lists the types that Vault mounts itself.
var builtIn = []string{"system", "identity", "cubbyhole", "agent_registry", "auth/token"}

var _ = conformance.RegisterSizeReader(func(ctx context.Context, r *conformance.Case) report.Size {
	size := report.Size{Counts: Counts{}}
	logUnknown(walk.Read(ctx, r, func(c *api.Client) error {
		size = Read(ctx, c)
		return nil
	}))
	disk, err := ReadDisk(ctx, r.Target)
	if err == nil {
		size.Counts[report.Data] = disk.Data
	}
	logUnknown(err)
	return size
})

// Read returns the parts of the size that a client of the active pod may read. Vault's API lacks the size of the data.
func Read(ctx context.Context, c *api.Client) report.Size {
	counts, err := retainedGauges(ctx, c)
	logUnknown(err)
	size := report.Size{Counts: counts}
	mounts, err := Mounts(ctx, c)
	logUnknown(err)
	if err == nil {
		size.Mounts = CountByType(mounts)
	}
	if marker := mounts[FillMount]; marker != nil {
		size.Synthetic = marker.Description
	}
	logUnknown(countEntities(ctx, c, size.Counts))

	// A list is more recent than a gauge, but is requested only if another count shows that it is short.
	few := func(q report.Quantity) bool {
		n, known := size.Counts[q]
		return known && n <= maxListed
	}
	for q, short := range map[report.Quantity]bool{
		report.Policies: true, report.Aliases: few(report.Entities), report.Groups: few(report.Entities),
		report.Tokens: few(report.Leases),
	} {
		if !short {
			continue
		}
		keys, err := walk.Keys(ctx, c, Lists[q])
		if err == nil {
			size.Counts[q] = int64(len(keys))
		}
		logUnknown(err)
	}
	// The gauge lags after a burst of logins or a failover. Only a few root tokens have no lease.
	if tokens := counts[report.Tokens]; few(report.Leases) && counts[report.Leases] < tokens*9/10 {
		counts[report.Leases] = tokens
	}
	return size
}

func logUnknown(err error) {
	if err != nil {
		slog.Debug("a part of Vault's size is unknown", "reason", err.Error())
	}
}

// Mounts returns the secrets engines and auth methods by their API path, with the types of [report.Size].
func Mounts(ctx context.Context, c *api.Client) (map[string]*api.MountOutput, error) {
	mounts, err := c.Sys().ListMountsWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading sys/mounts: %w", err)
	}
	for _, m := range mounts {
		if m.Type == "kv" && m.Options["version"] == "2" {
			m.Type = "kv-v2"
		}
	}
	methods, err := c.Sys().ListAuthWithContext(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading sys/auth: %w", err)
	}
	for path, m := range methods {
		m.Type = "auth/" + m.Type
		mounts["auth/"+path] = m
	}
	return mounts, nil
}

// CountByType omits the mounts of Vault itself and of vaultproof.
func CountByType(mounts map[string]*api.MountOutput) map[string]int64 {
	counts := map[string]int64{}
	for path, m := range mounts {
		if !slices.Contains(builtIn, m.Type) && !strings.HasPrefix(path, "vaultproof-") {
			counts[m.Type]++
		}
	}
	return counts
}

func countEntities(ctx context.Context, c *api.Client, counts Counts) error {
	response, err := c.Logical().ReadRawWithContext(ctx, "sys/internal/counters/entities")
	if err != nil {
		return fmt.Errorf("counting the entities: %w", err)
	}
	defer response.Body.Close()
	var body struct {
		Data struct {
			Counters struct{ Entities struct{ Total *int64 } }
		}
	}
	err = response.DecodeJSON(&body)
	if total := body.Data.Counters.Entities.Total; total != nil {
		counts[report.Entities] = *total
	}
	return err
}
