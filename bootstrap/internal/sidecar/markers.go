package sidecar

import (
	"context"
	"errors"
	"time"

	"github.com/vaultproof/vaultproof/bootstrap/internal/machine"
	"github.com/vaultproof/vaultproof/bootstrap/internal/storage"
	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// deleteAgain is the delay before deleting this pod again if it still exists. It allows for the grace period.
const deleteAgain = 30 * time.Second

// markers reads the storage markers. It stops reading once an unsealed Vault has none, so that a slow disk cannot block
// the sidecar.
func (s *Sidecar) markers() {
	f := &s.facts
	open := f.Answers && f.Initialised && !f.Sealed
	if s.o.Markers == nil || (open && s.settled) {
		return
	}
	err := s.readMarkers()
	f.Storage = trouble("unreadable", err)
	s.settled = open && err == nil && f.Fresh == "" && !f.Loaded && !f.Rebuild && !f.Restoring
}

func (s *Sidecar) readMarkers() error {
	f := &s.facts
	mark, _, err := s.o.Markers.Fresh()
	if err != nil {
		// For an empty Vault a garbled marker counts as absent, and is rewritten.
		f.Fresh, f.FreshClaim, f.Loaded, f.Rebuild = "", "", false, false
		f.KeysSaved = false
		return err
	}
	if !mark.At.Equal(s.markedAt) { // Vault may have started with the marker of an earlier, failed restore
		s.markedAt, f.StartedLoaded = mark.At, false
	}
	cluster := ""
	if f.Answers {
		cluster = s.last.Cluster
	}
	f.Fresh, f.FreshClaim, f.Loaded, f.KeysSaved = mark.Purpose, mark.Claim, mark.HasSnapshot(cluster), mark.Keys != ""
	if f.Loaded {
		f.Fresh = "" // the storage now holds data
	}
	if f.Rebuild, err = s.o.Markers.RebuildAsked(); err != nil {
		return err
	}
	f.Restoring, err = s.o.Markers.Locked()
	return err
}

// marked records the result of a marker change in the facts.
func (s *Sidecar) marked(err error) error {
	s.facts.Marking = trouble("failing", err)
	return err
}

func (s *Sidecar) mark() error {
	claim := keys.Claim{Holder: s.facts.Claimant, At: s.facts.ClaimAt}
	return s.marked(s.o.Markers.Begin(storage.Fresh{Purpose: storage.Init, Claim: claim.ID(), At: s.now()}))
}

// retire disables the keys of Vaults that were never unsealed. A permission error is not fatal, because only the newest
// version is read.
func (s *Sidecar) retire(ctx context.Context) error {
	err := s.o.Ring.Retire(ctx)
	if err != nil && !errors.Is(err, custody.ErrDenied) {
		return s.custody(err)
	}
	if err != nil {
		s.o.Log.Warn("cannot disable the stored keys of a Vault that was never unsealed; they are ignored once newer versions exist", "pod", s.o.Pod, "error", err.Error())
	} else {
		s.o.Log.Info("disabled the stored keys of a Vault that was never unsealed", "pod", s.o.Pod, "secrets", s.facts.LiveKeys)
	}
	s.facts.LiveKeys = 0
	return s.custody(nil)
}

// rebuild rechecks the preconditions, requests a storage wipe, and restarts Vault.
func (s *Sidecar) rebuild(ctx context.Context) error {
	look := s.inspect
	if s.facts.Rebuild {
		look = s.inspectIfStale // already requested; only the restart remains
	}
	if err := s.custody(look(ctx)); err != nil {
		s.facts.Inspected = false
		return err
	}
	if machine.Decide(s.facts).Step != machine.Rebuild {
		return nil
	}
	if err := s.marked(s.o.Markers.AskRebuild()); err != nil {
		return err
	}
	if s.o.Self == nil || s.now().Before(s.deleteAt) {
		return nil
	}
	err := s.o.Self.Delete(ctx)
	s.facts.Restart = trouble("failing", err)
	if err != nil {
		return err
	}
	s.deleteAt = s.now().Add(deleteAgain)
	return nil
}
