package sidecar

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/failpoint"
	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

const (
	// keyCheckEvery is how often the key of a sealed Vault is checked.
	keyCheckEvery = 2 * time.Second
	// unsealWithin covers two of Vault's attempts to unseal itself. After that, it may need an older key version.
	unsealWithin = 10 * time.Second
	// restartUnobserved is how long such a Vault may stay sealed if its history is unknown.
	restartUnobserved = time.Minute
	// restartAgain is the delay before signaling a Vault again that has not stopped.
	restartAgain = 15 * time.Second
)

// SealKey is the key with which Vault unseals itself. Its errors have the categories of package custody.
type SealKey interface {
	Check(ctx context.Context) error
	Encrypt(ctx context.Context, plaintext []byte) ([]byte, error)
	Decrypt(ctx context.Context, ciphertext []byte) ([]byte, error)
	// Disabled describes the versions that can be enabled again.
	Disabled(ctx context.Context) ([]string, error)
}

// Container controls Vault's process. control.Dir implements it.
type Container interface {
	AwaitsStart() bool
	Start() error
	Unsealed() error
	WasUnsealed() bool
	Restart() error
}

// AutoUnseal is what the sidecar needs for a Vault that unseals itself.
type AutoUnseal struct {
	Key       SealKey
	Container Container
}

// autoUnseal submits no keys. It starts and restarts Vault, and explains why Vault stays sealed.
type autoUnseal struct {
	*Sidecar
	AutoUnseal
	delayed   bool      // the last attempt to start Vault found the key unusable
	startedAt time.Time // of the Vault process, until it is unsealed
	checkAt   time.Time // not before
	restartAt time.Time // not before
}

func (a *autoUnseal) observe() {
	a.facts.AwaitsStart, a.facts.WasUnsealed = a.Container.AwaitsStart(), a.Container.WasUnsealed()
}

func (a *autoUnseal) do(ctx context.Context, step machine.Step) error {
	switch step {
	case machine.Start:
		return a.start(ctx)
	case machine.Stop:
		return a.stop()
	case machine.LoadKeys:
		return a.custody(a.load(ctx))
	}
	return unknownStep(step)
}

// start lets Vault start unless it would exit. A disabled primary version is no reason to wait, because the data may
// need only an older one.
func (a *autoUnseal) start(ctx context.Context) error {
	err := a.check(ctx)
	if err != nil && !errors.Is(err, custody.ErrState) {
		a.delayed = true
		return err
	}
	if a.delayed {
		// An operator may have set a hold just before fixing the key, so the next turn reads the annotation first.
		a.delayed, a.heldAt = false, time.Time{}
		return nil
	}
	if err := a.mayUnseal(ctx); err != nil {
		return err
	}
	a.startedAt, a.restartAt, a.heldAt = a.now(), time.Time{}, time.Time{}
	a.facts.StartedLoaded = a.facts.Loaded
	return a.signaled(a.Container.Start())
}

func (a *autoUnseal) unsealed() {
	a.facts.KeyService = machine.Trouble{}
	if a.facts.WasUnsealed {
		return
	}
	_ = a.signaled(a.Container.Unsealed()) // the next poll retries
	if !a.startedAt.IsZero() {
		a.answeredAt, a.startedAt = a.startedAt, time.Time{} // Vault may unseal before its first response
		a.allowElection()
	}
}

func (a *autoUnseal) unseal(ctx context.Context) error {
	// If an earlier sidecar process started this Vault, it may have been unsealed and sealed again unobserved.
	unobserved := a.startedAt.IsZero() && a.facts.Answers && a.now().Sub(a.answeredAt) >= restartUnobserved
	if a.facts.WasUnsealed || unobserved {
		return a.restart(ctx)
	}
	if a.now().Before(a.checkAt) {
		return nil
	}
	err := a.check(ctx)
	if err != nil || !a.facts.Answers || a.now().Sub(a.answeredAt) < unsealWithin {
		return err
	}
	// Only Vault can read which version its data needs.
	disabled, err := a.Key.Disabled(ctx)
	if len(disabled) > 0 {
		a.facts.KeyService = machine.Trouble{Kind: machine.KeyDisabled, Text: "the primary version works, but the data " +
			"may need an older one; enable the one that Vault's log names: " + strings.Join(disabled, ", ")}
	}
	return err
}

// restart restarts a Vault that was sealed while it ran. If it could not start again, it is left running.
func (a *autoUnseal) restart(ctx context.Context) error {
	if a.now().Before(a.restartAt) {
		return nil
	}
	err := a.check(ctx)
	if err != nil && !errors.Is(err, custody.ErrState) {
		return err
	}
	return a.stop()
}

func (a *autoUnseal) stop() error {
	if a.now().Before(a.restartAt) {
		return nil
	}
	if err := a.signaled(a.Container.Restart()); err != nil {
		return err
	}
	a.restartAt = a.now().Add(restartAgain)
	return nil
}

// check records in the facts whether the key works.
func (a *autoUnseal) check(ctx context.Context) error {
	err := a.Key.Check(ctx)
	a.checkAt = a.now().Add(keyCheckEvery)
	kind := machine.KeyUnusable
	switch {
	case err == nil:
		a.facts.KeyService = machine.Trouble{}
		return nil
	case errors.Is(err, custody.ErrUnavailable):
		kind = machine.KeyUnreachable
	case errors.Is(err, custody.ErrDenied):
		kind = machine.KeyDenied
	case errors.Is(err, custody.ErrState):
		kind = machine.KeyDisabled
	}
	a.facts.KeyService = machine.Trouble{Kind: kind, Text: err.Error()}
	return err
}

// initialize checks the key first, because Vault leaves its storage half initialized if it cannot encrypt.
func (a *autoUnseal) initialize(ctx context.Context) (*vault.Keys, error) {
	if err := a.check(ctx); err != nil {
		return nil, err
	}
	return a.o.Vault.InitAutoUnseal(ctx, a.o.Shares, a.o.Threshold)
}

// save encrypts the keys into the marker: each recovery key, and then the root token, on a line of its own.
func (a *autoUnseal) save(ctx context.Context) error {
	mark, _, err := a.o.Markers.Fresh()
	if err != nil || mark.Keys != "" {
		return err
	}
	if a.o.Ring.Used != nil {
		a.o.Ring.Used()
	}
	plaintext := bytes.Join(append(slices.Clone(a.manualKeys.Shares), a.manualKeys.Root), []byte("\n"))
	defer clear(plaintext)
	ciphertext, err := a.Key.Encrypt(ctx, plaintext)
	if err != nil {
		return err
	}
	mark.Purpose, mark.Keys = storage.Init, base64.StdEncoding.EncodeToString(ciphertext)
	failpoint.Hit("before-save-keys")
	defer failpoint.Hit("after-save-keys")
	return a.o.Markers.Begin(mark)
}

// load reverses save, so that the keys are stored as if sys/init had just returned them.
func (a *autoUnseal) load(ctx context.Context) error {
	mark, _, err := a.o.Markers.Fresh()
	if err != nil {
		return err
	}
	ciphertext, err := base64.StdEncoding.DecodeString(mark.Keys)
	if err != nil {
		return fmt.Errorf("decoding the keys in the storage marker: %w", err)
	}
	plaintext, err := a.Key.Decrypt(ctx, ciphertext)
	if err != nil {
		return err
	}
	lines := bytes.Split(plaintext, []byte("\n"))
	if len(lines) != a.o.Shares+1 {
		clear(plaintext)
		return fmt.Errorf("Vault was initialized with %d recovery keys: set --shares to that number", len(lines)-1)
	}
	a.manualKeys, a.incomplete = &vault.Keys{Shares: lines[:a.o.Shares], Root: lines[a.o.Shares]}, true
	return nil
}
