package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/kms"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/takeover"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Errors that say why a restore was refused or failed.
var (
	// The lab matches on the text of this error and of ErrSilent.
	ErrHasData = errors.New("Vault already has data")
	// ErrForeign means that the snapshot requires different unseal keys.
	ErrForeign = errors.New("the unseal keys in the key store do not match this snapshot")
	// ErrSilent means that a pod does not respond, and so may have data.
	ErrSilent = errors.New("cannot verify that all pods are empty")
	// ErrNotLoaded means that Vault accepted the snapshot but failed to load it.
	ErrNotLoaded = errors.New("Vault did not load the snapshot")
)

// pollEvery is the interval for polling Vault.
const pollEvery = 50 * time.Millisecond

// restore is one attempt.
type restore struct {
	vault        *vault.Client
	peers        map[string]*vault.Client                    // by pod, without this one
	gone         []string                                    // peers whose data is permanently lost
	peerWait     time.Duration                               // how long each of the others may take to answer
	answered     []string                                    // peers that reported being empty
	restart      func(ctx context.Context, pod string) error // nil without the Kubernetes API
	ring         *keys.Ring
	keyStore     *custody.Client // the same as ring's
	key          *kms.Key        // nil for a Shamir seal
	user         keys.User
	unidentified error           // why user has no name
	named        []string        // Vaults to supersede
	claim        *takeover.Claim // nil until it is read
	threshold    int             // used if the snapshot does not specify one
	dir          *storage.Dir
	store        objectstore.Store
	name         string // of the snapshot, or latest
	byURL        bool   // the store is not that of --snapshot-url
	upgrade      bool   // accept an earlier version of Vault
	discard      bool   // discard data loaded by an earlier restore
	log          *slog.Logger
	progress     progress
	unlock       func()              // ends the lock on the storage
	hit          func(moment string) // failpoint hook for crash tests
}

// sealMethod contains the steps of a restore that depend on Vault's seal.
type sealMethod interface {
	// match verifies that the snapshot can be unsealed, and changes nothing.
	match(ctx context.Context, s *staged) error
	// load initializes Vault with temporary keys, and loads the snapshot.
	load(ctx context.Context, s *staged) error
	// open makes the loaded Vault active.
	open(ctx context.Context, s *staged) error
}

func (r *restore) seal() sealMethod {
	if r.key != nil {
		return autoUnseal{r}
	}
	return shamir{r}
}

func (r *restore) run(ctx context.Context) error { return r.whileEmpty(ctx, r.restoreSnapshot) }

// whileEmpty locks the storage, verifies that no pod has data, and calls do.
func (r *restore) whileEmpty(ctx context.Context, do func(context.Context) error) error {
	release, err := r.dir.Lock()
	if errors.Is(err, storage.ErrLocked) {
		return errors.New("another restore is in progress in this pod")
	} else if err != nil {
		return err
	}
	r.unlock = sync.OnceFunc(func() { release() })
	defer r.unlock()
	defer r.progress.startLogging(r.log)()
	if err := r.empty(ctx); err != nil {
		return err
	}
	return do(ctx)
}

func (r *restore) restoreSnapshot(ctx context.Context) error {
	err := r.checkEarly(ctx)
	if err != nil {
		return err
	}
	s, err := r.fetch(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	err = r.checkVersion(ctx, s)
	if err != nil {
		return fmt.Errorf("nothing was restored: %w", err)
	}
	// Check again, because the download may have taken a long time.
	if err := r.empty(ctx); err != nil {
		return err
	}
	err = r.beginTakeOver(ctx, s)
	if err != nil {
		return err
	}
	begin := time.Now()
	if err := r.mark(); err != nil {
		return err
	}
	if err := r.seal().load(ctx, s); err != nil {
		return err
	}
	early := r.joinedEarly(ctx)
	if err := r.seal().open(ctx, s); err != nil {
		return err
	}
	r.hit("restore-opened")
	if err := r.dir.Settle(); err != nil {
		return fmt.Errorf("the snapshot is restored, but the restore marker could not be removed; the sidecar will remove it: %w", err)
	}
	r.hit("restore-unsealed")
	r.log.Info("snapshot restored: Vault is unsealed and active", "snapshot", r.store.URL(s.name), "raftIndex", s.info.Index, "ms", time.Since(begin).Milliseconds())
	r.rejoin(ctx, early)
	err = r.finishTakeOver(ctx) // only now, so that a restore that fails stops no Vault
	if err != nil {
		return err
	}
	return r.prove(ctx)
}

// mark marks the storage for a restore. It does not read the initialization claim, whose only replica may be in a region
// that is down.
func (r *restore) mark() error {
	r.progress.now("loading the snapshot into Vault")
	r.hit("restore-before-mark")
	if err := r.dir.Begin(storage.Fresh{Purpose: storage.Restore, At: time.Now()}); err != nil {
		return err
	}
	r.hit("restore-before-init")
	return nil
}

func (r *restore) upload(ctx context.Context, root []byte, s *staged) error {
	file, err := os.Open(s.path)
	if err != nil {
		return fmt.Errorf("opening the downloaded snapshot: %w", err)
	}
	defer file.Close()
	if err := r.vault.LoadSnapshot(ctx, root, r.progress.read(file)); err != nil {
		return fmt.Errorf("loading the snapshot: %w", err)
	}
	return nil
}

// prove logs whether the restored Vault accepts the stored provisioner token. It may not, if the token is newer than
// the snapshot or has expired.
func (r *restore) prove(ctx context.Context) error {
	token, err := r.ring.Get(ctx, r.ring.Provisioner())
	if err != nil {
		return fmt.Errorf("the snapshot is restored, but the provisioner token needed to verify it could not be read: %w", err)
	}
	defer clear(token)
	client, err := r.vault.As(token)
	if err != nil {
		return err
	}
	_, err = client.Auth().Token().LookupSelfWithContext(ctx)
	switch {
	case vault.Denied(err):
		r.log.Warn("the restored Vault rejects the provisioner token in the key store: the token is newer than the snapshot or has expired; run bootstrap break-glass to generate a root token, which the sidecar uses to issue a new provisioner token", "secret", r.ring.Provisioner())
	case err != nil:
		return fmt.Errorf("the snapshot is restored, but Vault could not look up the provisioner token: %w", err)
	default:
		r.log.Info("the restored Vault accepts the provisioner token in the key store; the other pods join automatically", "secret", r.ring.Provisioner())
	}
	return nil
}

// await polls until done returns true. If ctx ends first, the error includes the last failure.
func (r *restore) await(ctx context.Context, done func(context.Context) (bool, error)) error {
	return vault.Await(ctx, pollEvery, done)
}
