package run

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
)

// auditProfile only reads. The target's clients enforce that: see target.Options.RefuseWrites.
const auditProfile = "audit"

// auditable reports whether a check joins the profile audit without being listed. The checks of the vaultproof sidecar
// do not, because they read the unseal keys from the key store or create service account tokens.
func auditable(c conformance.Check) bool {
	return c.Concurrency == conformance.ReadOnly && !c.Needs.Include(conformance.NeedBootstrap)
}

// isAudit reports whether the profile is audit or includes it. It returns an error if the run would have to write.
func (pl *planner) isAudit() (bool, error) {
	profiles, err := loadProfiles(pl.opts.Profiles, conformance.Checks())
	if err != nil || !slices.Contains(profiles[pl.opts.Profile], auditProfile) {
		return false, err
	}
	if pl.opts.Unseal {
		return true, fmt.Errorf("profile %s only reads, so it cannot unseal pods: remove --unseal", pl.opts.Profile)
	}
	builtIn, err := requiredByBuiltIn(auditProfile, conformance.Checks())
	if err != nil {
		return true, err
	}
	var others []string
	for _, c := range conformance.Checks() {
		if slices.Contains(pl.selected, c.ID) && !auditable(c) && !slices.Contains(builtIn, c.ID) {
			others = append(others, c.ID)
		}
	}
	if len(others) > 0 {
		return true, fmt.Errorf("profile %s only reads, so it cannot run %s: "+
			"select other checks, or run these with `vaultproof certify --run-checks`", pl.opts.Profile, strings.Join(others, ", "))
	}
	return true, nil
}

// inspectForAudit inspects a Vault that is only read. The run takes no lock, reverts no earlier faults and records no
// metrics, because that requires a token of its own.
func (in *inspector) inspectForAudit(ctx context.Context) (err error) {
	in.vault.faults, err = fault.NewEnv(in.vault.target.Config, in.vault.target.Namespace, in.vault.target.Container, in.vault.runID, nil)
	if err != nil {
		return err
	}
	if in.vault.target.HasAdminToken() {
		in.results.secrets.read(ctx, in.vault.target)
	}
	return in.inspectTarget(ctx)
}
