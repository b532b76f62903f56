package measure

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// defaultArtifacts is also where the vaultproof command looks for journals.
const defaultArtifacts = "artifacts"

// run holds this process's claim on the Vault, and the journal of what it must undo.
type run struct {
	id               string
	dir              string // of the journal
	createdArtifacts bool   // this run created the artifacts directory
	journal          *fault.Journal
	faults           *fault.Env
	claim            *fault.Claim
	means            fault.Means
	traits           target.Traits
}

// newRunID returns an ID that is sortable, unique and a valid label value.
func newRunID(now time.Time) string {
	var tail [2]byte
	_, _ = rand.Read(tail[:]) // never fails
	return "test-" + now.UTC().Format("20060102t150405") + "-" + hex.EncodeToString(tail[:])
}

// begin undoes what dead runs left behind, and claims the Vault.
func begin(ctx context.Context, v *Vault) (_ *run, err error) {
	artifacts, err := filepath.Abs(cmp.Or(v.opts.Artifacts, defaultArtifacts))
	if err != nil {
		return nil, fmt.Errorf("resolving the directory for the fault journal: %w", err)
	}
	r, err := openRun(artifacts, newRunID(time.Now()))
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
			defer cancel()
			err = errors.Join(err, r.end(ending))
		}
	}()
	if err := r.journal.SetTarget(ctx, v.Target); err != nil {
		return nil, err
	}
	r.means.Power, r.means.Vault = v.opts.Power, v.Target
	r.means.Versions, _ = v.Custody.(fault.Versions)
	if _, err := fault.Recover(ctx, v.Config, artifacts, r.means); err != nil {
		return nil, fmt.Errorf("cleaning up after an earlier run: %w", err)
	}
	if r.faults, err = fault.NewEnv(v.Config, v.Namespace, v.Container, r.id, r.journal); err != nil {
		return nil, err
	}
	r.traits, err = v.Traits(ctx)
	if err != nil {
		return nil, fmt.Errorf("detecting Vault's storage: %w", err)
	}
	r.faults.Target = v.Target
	r.faults.RestartOnlyPod = v.opts.RestartOnlyPod || v.opts.Disposable
	r.faults.DataElsewhere = !r.traits.DataInPods()
	r.faults.NoStorageLock = !r.traits.HasStorageLock()
	if r.claim, err = r.faults.Claim(ctx); err != nil {
		return nil, err
	}
	return r, nil
}

// openRun creates a run's directory with an empty journal.
func openRun(artifacts, id string) (*run, error) {
	r := &run{id: id, dir: filepath.Join(artifacts, id)}
	_, err := os.Stat(artifacts)
	r.createdArtifacts = errors.Is(err, fs.ErrNotExist)
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot create the directory for the fault journal (%w): set Options.Artifacts", err)
	}
	if r.journal, err = fault.OpenJournal(r.path(), id); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *run) path() string { return filepath.Join(r.dir, fault.JournalFile) }

// end undoes the journal's open entries and releases the claim. It deletes the journal if nothing is left to undo.
func (r *run) end(ctx context.Context) error {
	var errs []error
	if r.faults != nil {
		done, err := r.faults.RecoverOwn(ctx, r.means)
		errs = append(errs, err)
		if len(done.Stripped) > 0 {
			errs = append(errs, fmt.Errorf("pods were replaced, because Chaos Mesh did not undo these faults: %s", strings.Join(done.Stripped, ", ")))
		}
	}
	errs = append(errs, r.claim.Release(ctx), r.journal.Close())
	open, err := fault.OpenIn(r.path())
	switch {
	case err != nil:
		errs = append(errs, err)
	case len(open) > 0:
		errs = append(errs, fmt.Errorf("%s was not undone: run `vaultproof recover --context CONTEXT --artifacts %s`", open[0].Ref, filepath.Dir(r.dir)))
	default:
		errs = append(errs, os.Remove(r.path()), os.Remove(r.dir))
		if r.createdArtifacts {
			_ = os.Remove(filepath.Dir(r.dir)) // fails unless it is empty
		}
	}
	return errors.Join(errs...)
}
