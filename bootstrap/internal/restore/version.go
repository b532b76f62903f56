package restore

import (
	"context"
	"errors"
	"fmt"
	"os"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
)

// ErrVersion means that the restore would start another version of Vault on the data than the operator may expect.
var ErrVersion = errors.New("the snapshot is from another version of Vault")

// Versions returns the version of Vault that took the snapshot in a file, and that of a running Vault. Both are nil
// if one of them is not reported.
func Versions(ctx context.Context, path string, client *vault.Client) (taken, running *version.Version, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, nil, fmt.Errorf("opening the downloaded snapshot: %w", err)
	}
	defer file.Close()
	taken, err = snapshot.VaultVersion(file)
	if err != nil {
		return nil, nil, fmt.Errorf("reading the snapshot's version of Vault: %w", err)
	}
	reported, err := client.Version(ctx)
	running, _ = version.ParseGeneric(reported) // nil if it is redacted
	if taken == nil || running == nil {
		return nil, nil, err
	}
	return taken, running, nil
}

// checkVersion refuses a downgrade, which Vault does not support, and an upgrade that the operator has not chosen. A
// deployment that restores its own snapshot has already been upgraded.
func (r *restore) checkVersion(ctx context.Context, s *staged) error {
	taken, running, err := Versions(ctx, s.path, r.vault)
	switch {
	case err != nil:
		return err
	case taken == nil:
		r.log.Warn("cannot compare the snapshot's version of Vault with this pod's, because one of them is not reported")
		return nil
	case taken.EqualTo(running):
		return nil
	}
	refusal := fmt.Errorf("%w: it is from Vault %s, but this pod runs Vault %s. Remove this empty stack with "+
		"`vaultproof remove --context CONTEXT -n NAMESPACE --data`, "+
		"set `vaultVersion: %[2]s` in stack.yaml, run `vaultproof deploy --for-restore`, and "+
		"restore again", ErrVersion, taken, running)
	switch {
	case running.LessThan(taken):
		return fmt.Errorf("%w. After a rollback, pass a snapshot from before the upgrade as --from instead", refusal)
	case !r.upgrade && !r.inPlace(ctx, s):
		return fmt.Errorf("%w. To upgrade the data without testing that first, pass `--upgrade`", refusal)
	}
	r.log.Warn("the snapshot is from an earlier version, so Vault upgrades its data", "from", taken.String(), "to", running.String())
	return nil
}

// inPlace reports whether the data stays in its deployment. Without the Kubernetes API, there is no other.
func (r *restore) inPlace(ctx context.Context, s *staged) bool {
	if r.user.Holder == "" {
		return true
	}
	return r.user.InPlace(r.readClaim(ctx).History) || r.catalog(ctx, nil).IsOwn(snapshot.Named(s.name))
}
