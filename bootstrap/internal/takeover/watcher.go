package takeover

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

// refreshTimeout is how long an unreadable claim delays an unseal.
const refreshTimeout = 3 * time.Second

// Vault is the state of the pod's Vault. Both are false while it is initialized or restored.
type Vault struct{ HasData, Unsealed bool }

// State is the result of watching the claim.
type State struct {
	keys.Standing
	// Refusal is why this Vault serves although it could not supersede another one.
	Refusal string `json:"refusal,omitempty"`
}

// Watcher watches the claim for a sidecar. It is safe for concurrent use.
type Watcher struct {
	// User is called for each read, so that a new CA of the cluster gives the sidecar the same name as a command.
	User  func() keys.User
	Dir   *storage.Dir // nil without storage markers
	Board *status.Board
	Log   *slog.Logger

	mu      sync.Mutex
	vault   Vault
	state   State
	history keys.History // cached only for a Vault with data, because an operator may otherwise replace the claim
	readAt  time.Time    // start of the read that state reflects
	served  string       // the note storage.Served
}

// Start sets the state that applies until the claim has been read. past is that of the previous process, if any.
func (w *Watcher) Start(past *State) {
	w.state = State{Standing: w.User().Standing(nil)}
	if past != nil {
		w.state = *past
	}
	if w.Dir != nil {
		note, _ := w.Dir.ReadNote(storage.Served) // the claim decides without it
		w.served = string(note)
	}
}

// Observe notes the state of Vault, and returns the last result. It never waits for the key store.
func (w *Watcher) Observe(vault Vault) State {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.vault = vault
	return w.state
}

// Refresh reads the claim now. If that fails, the last result remains in effect.
func (w *Watcher) Refresh(ctx context.Context) keys.Standing {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	_, _, _ = w.read(ctx) // Run logs the error
	_, state := w.current()
	return state.Standing
}

func (w *Watcher) current() (Vault, State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.vault, w.state
}

// Run watches the claim until ctx is done.
func (w *Watcher) Run(ctx context.Context) {
	failing := false
	for ; ctx.Err() == nil; delay.Sleep(ctx, keys.WatchInterval) {
		err := w.round(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			w.Log.Warn("cannot read or sign the initialization claim; until that works, this Vault can neither report to a "+
				"restore that it is running, nor learn that it is superseded", "error", err.Error())
		}
		failing = err != nil
	}
}

func (w *Watcher) round(ctx context.Context) error {
	user, history, err := w.read(ctx)
	vault, _ := w.current()
	if !vault.HasData {
		return nil // an empty Vault reports its own errors
	}
	// Only an unsealed Vault proves that the keys are its own.
	if err == nil && (vault.Unsealed || user.Listed(history)) {
		err = user.Announce(ctx, history)
	}
	if err != nil || w.Dir == nil {
		return err
	}
	if vault.Unsealed && user.Listed(history) && user.Standing(history).MayWrite() {
		err = w.noteServed(user)
	}
	return errors.Join(err, w.resume(ctx, user))
}

func (w *Watcher) read(ctx context.Context) (keys.User, keys.History, error) {
	user := w.User()
	w.mu.Lock()
	began, vault, known := time.Now(), w.vault, w.history
	user.Served = w.served
	w.mu.Unlock()
	history, err := user.Read(ctx, known)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || began.Before(w.readAt) {
		return user, history, err
	}
	w.readAt, w.state.Standing, w.history = began, user.Standing(history), nil
	if vault.HasData {
		w.history = history
	}
	return user, history, nil
}

func (w *Watcher) noteServed(user keys.User) error {
	deployment := keys.DeploymentOf(user.Holder)
	if deployment == user.Served {
		return nil
	}
	err := w.Dir.WriteNote(storage.Served, []byte(deployment))
	if err == nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.served = deployment
	}
	return err
}

// resume completes a request that its command could not, and reports a refusal for as long as two Vaults may serve.
func (w *Watcher) resume(ctx context.Context, user keys.User) error {
	err := Finish(ctx, user, w.Dir, w.Log)
	if errors.Is(err, keys.ErrRefused) {
		err = nil
	}
	p, _, _ := load(w.Dir) // Finish has returned its error
	if p.Refusal != "" && err == nil {
		var history keys.History
		_, history, err = w.read(ctx)
		if err == nil && user.Listed(history) && !user.HasRival(history) {
			p.Refusal, err = "", w.Dir.WriteNote(storage.TakeOver, nil)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.Refusal = p.Refusal
	return err
}
