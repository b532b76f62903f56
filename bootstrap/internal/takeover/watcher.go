package takeover

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/delay"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/storage"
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
	User keys.User
	Dir  *storage.Dir // nil without storage markers
	Log  *slog.Logger

	mu      sync.Mutex
	vault   Vault
	state   State
	history keys.History // cached only for a Vault that serves, because an operator may otherwise replace the claim
	readAt  time.Time    // start of the read that state reflects
	noted   string       // the note storage.Superseded
}

// Start sets the state that applies until the claim has been read. past is that of the previous process, if any.
func (w *Watcher) Start(past *State) {
	w.state = State{Standing: w.User.Standing(nil)}
	if past != nil {
		w.state = *past
	}
	if w.Dir != nil {
		note, _ := w.Dir.ReadNote(storage.Superseded) // the claim decides without it
		w.noted = string(note)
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
	_, _ = w.read(ctx) // Run logs the error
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
	history, err := w.read(ctx)
	vault, state := w.current()
	if !vault.HasData {
		return nil // an empty Vault reports its own errors
	}
	if err == nil && vault.Unsealed && state.MayWrite() {
		err = w.User.Announce(ctx, history)
	}
	if err != nil || w.Dir == nil {
		return err
	}
	return errors.Join(w.note(), w.resume(ctx, history))
}

func (w *Watcher) read(ctx context.Context) (keys.History, error) {
	w.mu.Lock()
	began, vault, known := time.Now(), w.vault, w.history
	w.mu.Unlock()
	history, err := w.User.Read(ctx, known)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || began.Before(w.readAt) {
		return history, err
	}
	w.readAt, w.state.Standing, w.history = began, w.User.Standing(history), nil
	if w.noted != "" && w.User.Unlisted(history) {
		w.state.Standing = keys.Superseded(w.noted)
	}
	if vault.HasData && w.state.MayWrite() {
		w.history = history
	}
	return history, nil
}

// note keeps the data superseded if the claim stops listing this deployment, as after a change of the cluster's CA.
func (w *Watcher) note() error {
	_, state := w.current()
	if state.SupersededBy == w.noted { // only this goroutine changes it
		return nil
	}
	err := w.Dir.WriteNote(storage.Superseded, []byte(state.SupersededBy))
	if err == nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.noted = state.SupersededBy
	}
	return err
}

// resume completes what Begin has left to the sidecar.
func (w *Watcher) resume(ctx context.Context, history keys.History) error {
	content, err := w.Dir.ReadNote(storage.TakeOver)
	var p pending
	if content != nil {
		err = json.Unmarshal(content, &p)
	}
	switch {
	case err != nil || content == nil:
	case p.Refusal == "":
		err = attempt(ctx, w.User, w.Dir, p.Request, w.Log)
	case !w.User.HasRival(history):
		p.Refusal, err = "", w.Dir.WriteNote(storage.TakeOver, nil)
	}
	if errors.Is(err, keys.ErrRefused) {
		p.Refusal = err.Error()
		err = p.save(w.Dir)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.state.Refusal = p.Refusal
	return err
}
