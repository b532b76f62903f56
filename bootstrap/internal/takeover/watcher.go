package takeover

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/status"
)

const (
	// refreshTimeout is how long an unreadable claim delays an unseal.
	refreshTimeout = 3 * time.Second
	// rereadEvery is the number of intervals after which the earlier versions are read again, to find new gaps.
	rereadEvery = 12
)

// Vault is the state of the pod's Vault. Both are false while it is initialized or restored.
type Vault struct{ HasData, Unsealed bool }

// State is the result of watching the claim.
type State struct {
	keys.Standing
	Question Question `json:"question,omitzero"`
	// RanAs is the name that this pod had when it last matched the note storage.Served.
	RanAs string `json:"ranAs,omitempty"`
}

// Watcher watches the claim for a sidecar. It is safe for concurrent use.
type Watcher struct {
	// User is called for each read, so that a new CA of the cluster gives the sidecar the same name as a command.
	User  func() keys.User
	Dir   *storage.Dir // nil without storage markers
	Board *status.Board
	Log   *slog.Logger

	unsealed chan struct{} // ends the wait for the next round

	mu       sync.Mutex
	vault    Vault
	state    State
	history  keys.History // cached only for a Vault with data, because an operator may otherwise replace the claim
	readAt   time.Time    // start of the read that state reflects
	rereadAt time.Time    // when the cache expires
}

// Start sets the state that applies until the claim has been read. past is that of the previous process, if any.
func (w *Watcher) Start(past *State) {
	w.unsealed = make(chan struct{}, 1)
	w.state = State{Standing: withNotes(w.User(), w.Dir).Standing(nil)}
	if past != nil {
		w.state = *past
	}
}

// Observe notes the state of Vault, and returns the last result. It never waits for the key store.
func (w *Watcher) Observe(vault Vault) State {
	w.mu.Lock()
	defer w.mu.Unlock()
	if vault.Unsealed && !w.vault.Unsealed {
		w.state.Question = Question{}
		select {
		case w.unsealed <- struct{}{}:
		default:
		}
	}
	w.vault = vault
	return w.state
}

// Refresh reads the claim now. If that fails, the last result remains in effect.
func (w *Watcher) Refresh(ctx context.Context) keys.Standing {
	_, _, _ = w.refresh(ctx) // Run logs the error
	_, state := w.current()
	return state.Standing
}

func (w *Watcher) refresh(ctx context.Context) (keys.User, keys.History, error) {
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	return w.read(ctx, false)
}

func (w *Watcher) current() (Vault, State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.vault, w.state
}

// Run watches the claim until ctx is done.
func (w *Watcher) Run(ctx context.Context) {
	for failing := false; ctx.Err() == nil; {
		err := w.round(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			w.Log.Warn("cannot read or sign the initialization claim; until that works, this Vault can neither report to a "+
				"clone that it is running, nor learn that it is superseded", "error", err.Error())
		}
		failing = err != nil
		select {
		case <-ctx.Done():
		case <-w.unsealed:
		case <-time.After(keys.WatchInterval):
		}
	}
}

func (w *Watcher) round(ctx context.Context) error {
	unfinished := w.finish(ctx)
	user, history, err := w.read(ctx, true)
	vault, state := w.current()
	if !vault.HasData {
		return nil // an empty Vault reports its own errors
	}
	w.warn(user, history, err, vault)
	// Only an unsealed Vault proves that the keys are its own, and a clone that stays sealed needs no listing.
	known := user.Renamed || user.Listed(history) && len(user.Predecessors(history)) == 0
	if err == nil && (vault.Unsealed || known) {
		err = user.Announce(ctx, history)
	}
	// The earlier name stays on the volume until the claim has it.
	if vault.Unsealed && state.MayWrite() && (err == nil || user.Served == "") {
		err = errors.Join(err, w.noteServed(user))
	}
	return errors.Join(unfinished, err)
}

// finish completes a request that its command could not.
func (w *Watcher) finish(ctx context.Context) error {
	vault, _ := w.current()
	if !vault.HasData || w.Dir == nil {
		return nil
	}
	user := w.User()
	request, _ := readRequest(w.Dir, user)
	if request.Restore && !vault.Unsealed { // the restore may have failed
		return nil
	}
	err := Finish(ctx, user, w.Dir, w.Log)
	if errors.Is(err, keys.ErrRefused) {
		w.Log.Warn("cannot complete an earlier restore or take-over; see /status", "error", err.Error())
		return nil
	}
	return err
}

// read updates the state from the volume and the claim. If reread is set, it does not use an expired cache.
func (w *Watcher) read(ctx context.Context, reread bool) (keys.User, keys.History, error) {
	began, user := time.Now(), withNotes(w.User(), w.Dir)
	w.mu.Lock()
	vault, known := w.vault, w.history
	if user.Served == keys.DeploymentOf(user.Holder) {
		w.state.RanAs = user.Served
	} else {
		user.Renamed = user.Served != "" && user.Served == w.state.RanAs
	}
	if reread && (began.After(w.rereadAt) || len(known.Gaps()) > 0) {
		known = nil
	}
	w.mu.Unlock()

	history, err := user.Read(ctx, known)
	if err == nil && vault.HasData {
		w.noteSuperseded(user, history)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil && user.TakingOver(w.history) {
		w.state.Standing = user.Standing(w.history)
	}
	if err != nil || began.Before(w.readAt) {
		return user, history, err
	}
	w.readAt, w.state.Standing, w.history = began, user.Standing(history), nil
	if vault.HasData {
		w.history = history
	}
	if known == nil {
		w.rereadAt = began.Add(rereadEvery * keys.WatchInterval)
	}
	return user, history, nil
}

// noteSuperseded keeps the note storage.Superseded up to date. A full volume must not delay the stop of Vault.
func (w *Watcher) noteSuperseded(user keys.User, history keys.History) {
	current := user.Supersession(history)
	if w.Dir == nil || user.Copy || current == user.Noted {
		return
	}
	var err error
	if current.By == "" {
		err = w.Dir.WriteNote(storage.Superseded, nil)
	} else {
		err = writeNote(w.Dir, storage.Superseded, current)
	}
	if err != nil {
		w.Log.Warn("cannot record on the volume whether this Vault is superseded", "error", err.Error())
	}
}

func (w *Watcher) noteServed(user keys.User) error {
	deployment := keys.DeploymentOf(user.Holder)
	if w.Dir == nil || deployment == "" || deployment == user.Served {
		return nil
	}
	err := w.Dir.WriteNote(storage.Served, []byte(deployment))
	if err == nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.state.RanAs = deployment
	}
	return err
}
