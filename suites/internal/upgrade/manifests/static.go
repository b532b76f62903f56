package manifests

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
	"github.com/vaultproof/vaultproof/suites/internal/lint"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

// decisive are the findings of lint that hold whatever happens on the kind cluster, where a substitution can hide them.
var decisive = []string{"immutable-fields", "next-start", "downgrade"}

// Compare adds to result what the manifests show without a cluster. namespace selects one of several Vaults.
func Compare(ctx context.Context, base, next *manifest.Set, namespace string, result *rollout.Result) error {
	opts := lint.Options{Base: base}
	if len(base.Vaults()) > 1 || len(next.Vaults()) > 1 {
		opts.Target.Namespace = namespace
	}
	linted, err := lint.Run(ctx, next, opts)
	if err != nil {
		return err
	}
	changes, err := upgrade.Changes("")
	if err != nil {
		return err
	}
	known := upgrade.ManifestIDs(changes)
	for _, f := range linted.Findings {
		// These changes may be intended, and a rehearsal has no accepted findings.
		intended := strings.HasPrefix(f.Cause, nextstart.AddressLost.ID) || strings.HasPrefix(f.Cause, upgrade.OtherProduct.ID)
		switch text := fmt.Sprintf("%s: %s: %s", f.Location, f.Check, f.Message); {
		case f.Severity == lint.Error && slices.Contains(decisive, f.Check) && !intended:
			result.Object(upgrade.No, text)
		case slices.Contains(known, f.Check):
			result.Notes = append(result.Notes, text)
		}
	}
	return nil
}
