// Package experiment claims a Vault, sends the load, evaluates its history and releases the Vault. The checks, the Go
// library and the upgrade commands all take these steps:
//
//  1. [Experiment.Open] creates the journal.
//  2. [Experiment.Claim] undoes what killed runs left behind, and locks the Vault.
//  3. [Experiment.StartGuard] evaluates the stop conditions, and [StartLoad] starts the clients.
//  4. After the faults, [LastState] reads all writes back, and [Evaluate] finds the lost ones.
//  5. [Experiment.End] undoes the remaining faults, stops the load and unlocks the Vault.
package experiment

import (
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

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/fault/alerts"
	"github.com/vaultproof/vaultproof/pkg/fault/inject"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

const (
	// undoTimeout limits undoing the faults that are still in effect at the end.
	undoTimeout = 3 * time.Minute
	// releaseTimeout limits deleting the Lease, which expires by itself after that time.
	releaseTimeout = 15 * time.Second
)

// Experiment holds the claim on a Vault, and the journal of what must be undone. Each field is nil until its step.
type Experiment struct {
	Journal *fault.Journal
	Faults  *fault.Env
	Guard   *inject.Guard
	// Alerts is nil without a Prometheus. The caller closes it, because a report reads it after End.
	Alerts *alerts.Watch

	id, artifacts    string
	createdArtifacts bool
	means            fault.Means
	claim            *fault.Claim
}

// NewID returns an ID that is sortable, unique and a valid label value.
func NewID(now time.Time) string {
	var tail [2]byte
	_, _ = rand.Read(tail[:]) // never fails
	return now.UTC().Format("20060102t150405") + "-" + hex.EncodeToString(tail[:])
}

// Open creates the directory id in artifacts, with an empty journal. If it succeeds, call End.
func (e *Experiment) Open(artifacts, id string) error {
	_, err := os.Stat(artifacts)
	e.id, e.artifacts, e.createdArtifacts = id, artifacts, errors.Is(err, fs.ErrNotExist)
	if err := os.MkdirAll(e.Dir(), 0o700); err != nil {
		return err
	}
	e.Journal, err = fault.OpenJournal(filepath.Join(e.Dir(), fault.JournalFile), id)
	return err
}

// Dir returns the directory of the journal.
func (e *Experiment) Dir() string { return filepath.Join(e.artifacts, e.id) }

// ClaimOptions configure [Experiment.Claim].
type ClaimOptions struct {
	// Power and KeyStore undo the faults that the Kubernetes API cannot. They may be nil.
	Power    fault.NodePower
	KeyStore fault.CustodySwitch
	// AwaitHealthy waits for an unhealthy Vault even if there was nothing to undo.
	AwaitHealthy bool
}

// Claim undoes the faults of killed runs, locks the Vault, and waits until it has recovered from them. It returns the
// objects that only an operator can restore, even with an error.
func (e *Experiment) Claim(ctx context.Context, t *target.Target, opts ClaimOptions) ([]*owned.Kept, error) {
	if err := e.Journal.SetTarget(ctx, t); err != nil {
		return nil, err
	}
	e.means = fault.Means{Power: opts.Power, Vault: t}
	e.means.Versions, _ = t.Custody.(fault.Versions)
	recovered, err := fault.Recover(ctx, t.Config, e.artifacts, e.means)
	if err != nil {
		return recovered.Kept, fmt.Errorf("reverting the faults of an earlier run: %w", err)
	}
	e.Faults, err = fault.NewEnv(t.Config, t.Namespace, t.Container, e.id, e.Journal)
	if err != nil {
		return recovered.Kept, err
	}
	e.claim, err = e.Faults.Claim(ctx)
	if err != nil {
		return recovered.Kept, err
	}
	if opts.KeyStore != nil { // only with the lock, because its faults do not show which run set them
		if err := opts.KeyStore.Heal(ctx); err != nil {
			return recovered.Kept, fmt.Errorf("reverting the key store faults of an earlier run: %w", err)
		}
	}
	if opts.AwaitHealthy || len(recovered.Removed) > 0 {
		waitForRecovery(ctx, recovered, t)
	}
	return recovered.Kept, t.LogIn(ctx) // a fault of an earlier run may have prevented the login
}

// Protect gives the faults the facts from which they decide which restarts are safe.
func (e *Experiment) Protect(t *target.Target, traits target.Traits, restartOnlyPod bool) {
	e.Faults.Target = t
	e.Faults.RestartOnlyPod = restartOnlyPod
	e.Faults.DataElsewhere = !traits.DataInPods()
	e.Faults.NoStorageLock = !traits.HasStorageLock()
}

// GuardOptions configure [Experiment.StartGuard].
type GuardOptions struct {
	Log        *timeline.Log
	Prometheus alerts.Server
	// StopIf is a query that halts the experiment when it has a result.
	StopIf string
	// Promises is nil for a Vault that was created for the test, which may continue after a violation.
	Promises *inject.Promises
	// OnStop is called once, before any fault is undone.
	OnStop func(*inject.Stop)
}

// StartGuard evaluates the stop conditions until End. A lost claim is one of them.
func (e *Experiment) StartGuard(ctx context.Context, t *target.Target, opts GuardOptions) {
	e.Alerts = alerts.Start(ctx, opts.Prometheus, opts.StopIf)
	onStop := func(stop *inject.Stop) {
		if stop.Condition != inject.Violated { // Vault is not to blame for the consequences of a second failure
			opts.Log.Append(timeline.Event{Kind: timeline.End, Value: "stopped early"})
		}
		opts.OnStop(stop)
	}
	e.Guard = inject.StartGuard(ctx, inject.GuardOptions{
		Vault: t, Env: e.Faults, Claim: e.claim, Log: opts.Log, Promises: opts.Promises, StopIf: e.Alerts.Err, OnStop: onStop,
	})
}

// End undoes the faults that are still in effect, calls cleanUp, and unlocks the Vault, even if ctx has ended or a step
// fails. The faults come first, because removing the load requires a running Vault. End passes each error to fail when
// it occurs, and returns the objects that only an operator can restore.
func (e *Experiment) End(ctx context.Context, fail func(error), cleanUp func()) []*owned.Kept {
	ctx = context.WithoutCancel(ctx)
	defer e.release(ctx, fail)
	e.Guard.Close()
	kept := e.undoFaults(ctx, fail)
	cleanUp()
	return kept
}

// undoFaults undoes the journal's open entries. After a second interrupt Ginkgo runs no deferred functions, and one
// that did run may have timed out.
func (e *Experiment) undoFaults(ctx context.Context, fail func(error)) []*owned.Kept {
	if e.Faults == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, undoTimeout)
	defer cancel()
	done, err := e.Faults.RecoverOwn(ctx, e.means)
	if err != nil {
		fail(fmt.Errorf("reverting the faults that were still active at the end of the run: %w", err))
	}
	if len(done.Stripped) > 0 {
		fail(fmt.Errorf("pods were recreated because Chaos Mesh did not revert these faults: %s", strings.Join(done.Stripped, ", ")))
	}
	return done.Kept
}

func (e *Experiment) release(ctx context.Context, fail func(error)) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	err := errors.Join(e.claim.Release(ctx), e.Journal.Close())
	if err != nil {
		fail(err)
	}
}

// RemoveJournal deletes the directories that Open created. Call it after End. If something was not undone, it keeps
// the journal for the next run, and returns an error.
func (e *Experiment) RemoveJournal() error {
	path := filepath.Join(e.Dir(), fault.JournalFile)
	open, err := fault.OpenIn(path)
	if err != nil {
		return err
	}
	if len(open) > 0 {
		return fmt.Errorf("%s was not undone: run `vaultproof recover --context CONTEXT --artifacts %s`", open[0].Ref, e.artifacts)
	}
	err = errors.Join(os.Remove(path), os.Remove(e.Dir()))
	if e.createdArtifacts {
		_ = os.Remove(e.artifacts) // fails unless it is empty
	}
	return err
}
