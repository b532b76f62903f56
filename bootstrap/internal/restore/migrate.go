package restore

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/breakglass"
	"github.com/vaultproof/vaultproof/bootstrap/internal/provision"
	"github.com/vaultproof/vaultproof/bootstrap/internal/rotate"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/migration"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// errKeysInUse means that the key store belongs to another Vault.
var errKeysInUse = errors.New("the key store already has the keys of a Vault")

// Migrate restores the snapshot of another Vault and replaces its keys. stdin has the output of migration.Plan.Send.
//
// It ends as an initialization does, with new unseal keys and a root token in the key store, and the sidecar then
// unseals and provisions Vault. The source's keys are never stored. Until then, the pod is not ready and its storage is
// marked, so the sidecar wipes it after any interruption, and a repeat starts over.
func Migrate(ctx context.Context, args []string, env func(string) (string, bool), in io.Reader, log *slog.Logger) error {
	c, err := parse(append(args, "--from", stdin), env)
	if err != nil {
		return err
	}
	if !c.Copy || c.KMSKey != "" {
		return errors.New("a migration requires a copy with a Shamir seal, which `vaultproof migrate` deploys")
	}
	err = c.run(ctx, env, log, func(ctx context.Context, r *restore) error { return r.migrate(ctx, in) })
	if errors.Is(err, ErrHasData) {
		return fmt.Errorf("nothing was restored: %w. If an earlier migration was interrupted, it has completed. "+
			"Only if you no longer need this data, run `vaultproof remove --context CONTEXT -n NAMESPACE --data --keys`", ErrHasData)
	}
	return err
}

func (r *restore) migrate(ctx context.Context, in io.Reader) error {
	buffered := bufio.NewReader(in)
	request, err := migration.Receive(buffered)
	if err != nil {
		return err
	}
	return r.whileEmpty(ctx, func(ctx context.Context) error {
		s := &staged{path: r.dir.Staged(), kept: request.Keys, shares: request.Keys}
		defer s.close()
		if err := r.stage(buffered, "the uploaded snapshot", s); err != nil {
			return err
		}
		s.total, s.threshold = s.info.Shares, s.info.Threshold
		if err := r.claimKeys(ctx); err != nil {
			return fmt.Errorf("nothing was restored: %w", err)
		}
		if err := r.adopt(ctx, s, request); err != nil {
			return fmt.Errorf("the migration failed, so the sidecar deletes its data; run it again after that: %w", err)
		}
		r.hit("migrate-settled")
		_, err := r.ring.Sign(ctx, keys.Claim{Holder: r.user.Holder, Phase: keys.Stored, At: time.Now(), Event: keys.Serving})
		if err != nil {
			r.log.Warn("cannot complete the initialization claim; the sidecar retries", "error", err.Error())
		}
		r.log.Info("the data is restored, and the key store has its new keys")
		return nil
	})
}

// claimKeys takes the initialization claim of an unused key store, or continues under that of an interrupted migration.
func (r *restore) claimKeys(ctx context.Context) error {
	inUse := fmt.Errorf("%w with the prefix %s: remove this empty stack with "+
		"`vaultproof remove --context CONTEXT -n NAMESPACE --data`, and choose another custody.prefix", errKeysInUse, r.ring.Prefix)
	// With permissions for single secrets, the key store denies reads of those that do not exist.
	_, err := r.ring.CreateMissing(ctx)
	if err != nil && !errors.Is(err, custody.ErrDenied) {
		return err
	}
	claim, err := r.ring.ReadClaim(ctx)
	if err != nil {
		return err
	}
	if !claim.Found() {
		have, err := r.ring.Inventory(ctx)
		tokens, tokensErr := r.ring.HasTokens(ctx)
		if have != (keys.Inventory{}) || tokens {
			return inUse
		}
		if err := cmp.Or(err, tokensErr); err != nil {
			return err
		}
		if err := r.ring.Prove(ctx); err != nil {
			return err
		}
		claim, err = r.ring.Take(ctx, r.user.Holder, time.Now())
		if err != nil {
			return err
		}
	}
	if claim.Holder != r.user.Holder || claim.Phase != keys.Claimed {
		return inUse
	}
	return r.ring.Retire(ctx)
}

// adopt loads the snapshot, takes custody of it, and removes the storage marker.
func (r *restore) adopt(ctx context.Context, s *staged, request migration.Request) error {
	if err := r.mark(); err != nil {
		return err
	}
	if err := (shamir{r}).load(ctx, s); err != nil {
		return err
	}
	r.progress.now("unsealing Vault with the source's keys")
	if err := (shamir{r}).unsealLoaded(ctx, s); err != nil {
		return fmt.Errorf("%w; check Vault's log", err)
	}
	generator := breakglass.Generator{Vault: r.vault, Store: r.keyStore, Ring: r.ring, Token: request.Token, Log: r.log}
	generated, err := generator.Generate(ctx, request.Keys)
	if err != nil {
		return err
	}
	defer clear(generated.Token)
	root, err := r.vault.As(generated.Token)
	if err != nil {
		return err
	}
	if err := provision.MarkMigrated(ctx, root); err != nil {
		return err
	}
	if err := revokeOrphaning(ctx, root, request.Revoke); err != nil {
		return err
	}
	r.progress.now("replacing the source's keys")
	rotation := rotate.Rotation{Vault: r.vault, Ring: r.ring, Threshold: r.threshold, Log: r.log}
	if err := rotation.ReplaceKeys(ctx, generated.Token, request.Keys); err != nil {
		return err
	}
	r.hit("migrate-rekeyed")
	// Until it is sealed, Vault repeats the join challenges that it encrypted with the source's keys.
	if err := root.Sys().SealWithContext(ctx); err != nil {
		return fmt.Errorf("sealing Vault: %w", err)
	}
	return r.dir.Settle()
}

// revokeOrphaning revokes tokens. Their child tokens, which applications may be using, remain valid.
func revokeOrphaning(ctx context.Context, root *api.Client, tokens []string) error {
	for _, token := range tokens {
		_, err := root.Auth().Token().LookupWithContext(ctx, token)
		if vault.Denied(err) { // it has expired since the snapshot
			continue
		}
		//lint:ignore ownership the operator has consented with --revoke-root-tokens
		if err := root.Auth().Token().RevokeOrphanWithContext(ctx, token); err != nil {
			return fmt.Errorf("revoking a root token of the source: %w", err)
		}
	}
	return nil
}
