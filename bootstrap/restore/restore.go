package restore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/objectstore"
	"github.com/vaultproof/vaultproof/bootstrap/seal"
	"github.com/vaultproof/vaultproof/bootstrap/storage"
	"github.com/vaultproof/vaultproof/bootstrap/vault"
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
	vault     *vault.Client
	peers     map[string]*vault.Client                    // by pod, without this one
	gone      []string                                    // peers whose data is permanently lost
	peerWait  time.Duration                               // how long each of the others may take to answer
	answered  []string                                    // peers that reported being empty
	restart   func(ctx context.Context, pod string) error // nil without the Kubernetes API
	ring      *keys.Ring
	holder    string // of the claim; empty without the Kubernetes API
	threshold int    // used if the snapshot does not specify one
	dir       *storage.Dir
	store     objectstore.Store
	names     []string // candidate snapshots
	discard   bool     // discard data loaded by an earlier restore
	log       *slog.Logger
	progress  progress
	hit       func(moment string) // failpoint hook for crash tests
}

func (r *restore) run(ctx context.Context) error {
	release, err := r.dir.Lock()
	if errors.Is(err, storage.ErrLocked) {
		return errors.New("another restore is in progress in this pod")
	} else if err != nil {
		return err
	}
	defer release()
	defer r.progress.startLogging(r.log)()
	if err := r.empty(ctx); err != nil {
		return err
	}
	s, err := r.fetch(ctx)
	if err != nil {
		return err
	}
	defer s.close()
	// Check again, because the download may have taken a long time.
	if err := r.empty(ctx); err != nil {
		return err
	}
	begin := time.Now()
	if err := r.load(ctx, s); err != nil {
		return err
	}
	early := r.joinedEarly(ctx)
	if err := r.open(ctx, s); err != nil {
		return err
	}
	r.log.Info("snapshot restored: Vault is unsealed and active", "snapshot", r.store.URL(s.name), "raftIndex", s.info.Index, "ms", time.Since(begin).Milliseconds())
	r.own(ctx)
	r.rejoin(ctx, early)
	return r.prove(ctx)
}

// own records that this deployment uses the keys, so that the removal of the original Vault keeps them.
func (r *restore) own(ctx context.Context) {
	others, err := r.ring.Join(ctx, r.holder, time.Now())
	if err != nil {
		r.log.Warn("cannot record that this Vault uses the keys; do not remove the original Vault until the sidecar has done so",
			"error", err.Error())
	}
	for _, other := range others {
		r.log.Warn(r.ring.SharedWith(other))
	}
}

// load initializes Vault with temporary keys and loads the snapshot. On success, Vault is sealed.
func (r *restore) load(ctx context.Context, s *staged) error {
	claim, err := r.ring.FindClaim(ctx)
	if err != nil {
		return fmt.Errorf("reading this Vault's initialization claim: %w", err)
	}
	r.progress.now("loading the snapshot into Vault")
	r.hit("restore-before-mark")
	if err := r.dir.Begin(storage.Fresh{Purpose: storage.Restore, Claim: claim.ID(), At: time.Now()}); err != nil {
		return err
	}
	r.hit("restore-before-init")
	manualKeys, err := r.vault.Init(ctx, s.total, s.threshold)
	if err != nil {
		return fmt.Errorf("%w; run the restore again", err)
	}
	s.manualKeys = manualKeys
	r.hit("restore-after-init")
	r.log.Info("initialized Vault with temporary keys; loading the snapshot")
	if err := r.unseal(ctx, manualKeys.Shares, s.threshold); err != nil {
		return fmt.Errorf("unsealing Vault to load the snapshot: %w", err)
	}
	r.hit("restore-before-load")
	if err := r.upload(ctx, manualKeys.Root, s); err != nil {
		return err
	}
	r.hit("restore-after-upload")
	// Vault responds before it loads the snapshot, and then seals itself because it lacks the snapshot's keys.
	err = r.await(ctx, func(ctx context.Context) (bool, error) {
		st, err := r.vault.SealStatus(ctx)
		return st.Sealed, err
	})
	if err != nil {
		return fmt.Errorf("waiting for Vault to load the snapshot: %w", err)
	}
	r.hit("restore-loaded")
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

// open unseals Vault with the keys in the key store. It first marks the snapshot as loaded, so that the sidecar can
// finish after a crash. The marker stays until then, or mismatched keys would leave a Vault that can be neither unsealed
// nor wiped.
func (r *restore) open(ctx context.Context, s *staged) error {
	r.progress.now("unsealing Vault with the keys in the key store")
	if err := r.dir.Begin(storage.Fresh{Purpose: storage.Restore, Loaded: true, At: time.Now()}); err != nil {
		return err
	}
	r.hit("restore-before-unseal")
	err := r.unseal(ctx, s.shares, s.threshold)
	switch {
	case errors.Is(err, seal.ErrWrong):
		// The stored keys never unsealed this storage, so it is still safe to wipe.
		return errors.Join(r.closed(ctx, s), r.dir.Begin(storage.Fresh{Purpose: storage.Restore, At: time.Now()}))
	case err != nil:
		return fmt.Errorf("the snapshot is loaded, but unsealing failed; the sidecar will retry: %w", err)
	}
	r.hit("restore-opened")
	if err := r.dir.Settle(); err != nil {
		return fmt.Errorf("the snapshot is restored, but the restore marker could not be removed; the sidecar will remove it: %w", err)
	}
	r.hit("restore-unsealed")
	return nil
}

// closed explains why the stored keys do not unseal Vault: they belong to another Vault, or loading failed. In the
// latter case Vault also seals itself, but still accepts the temporary keys.
func (r *restore) closed(ctx context.Context, s *staged) error {
	const then = "the partial data is deleted the next time Vault starts (see /status)"
	failed := s.fits
	if !failed && r.unseal(ctx, s.manualKeys.Shares, s.threshold) == nil {
		failed = true
		if client, err := r.vault.As(s.manualKeys.Root); err == nil {
			_ = client.Sys().SealWithContext(ctx) // on failure, the sidecar restarts it
		}
	}
	if failed {
		return fmt.Errorf("%w: check Vault's log, and use kubectl describe to see whether its container was terminated; possible causes are too little memory or a volume without space for a second copy; %s; after that, run the restore again", ErrNotLoaded, then)
	}
	return fmt.Errorf("%w: Vault loaded the snapshot but remains sealed; %s", ErrForeign, then)
}

// unseal submits shares and waits until Vault is active.
func (r *restore) unseal(ctx context.Context, shares [][]byte, threshold int) error {
	st, err := r.vault.SealStatus(ctx)
	if err != nil {
		return err
	}
	unsealer := &seal.Opener{Vault: r.vault, Shares: inMemory(shares), N: len(shares)}
	defer unsealer.Wipe()
	if _, err := unsealer.Open(ctx, threshold, st, time.Now()); err != nil {
		return err
	}
	err = r.await(ctx, r.vault.Active)
	if err != nil {
		return fmt.Errorf("waiting for Vault to become active: %w", err)
	}
	return nil
}

// inMemory is a seal.Source that returns copies, because the opener overwrites the keys that it uses.
type inMemory [][]byte

func (m inMemory) Share(i int) string { return fmt.Sprint("unseal key ", i) }

func (m inMemory) Get(_ context.Context, id string) ([]byte, error) {
	for i, share := range m {
		if m.Share(i) == id {
			return append([]byte(nil), share...), nil
		}
	}
	return nil, fmt.Errorf("%s does not exist", id)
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
