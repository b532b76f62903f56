// Package promisecheck evaluates Vault's consistency guarantees for an entire run. It uses only the stored files, so the
// evaluation can be repeated without a cluster: the client operations (history.ndjson), the pod and fault events
// (timeline.ndjson), and the final state (final.json).
// Not intended for use outside vaultproof.
package promisecheck

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/record/history"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// Run is the recorded data of a run.
type Run struct {
	// Ops are all operations that clients made.
	Ops []history.Op
	// Final is the final state; nil if it could not be read.
	Final *history.Final
	// Events is the timeline without the operations, in order of time.
	Events []timeline.Event
	// Due is when operations were due to start, in ns since 1970, in order.
	Due []int64
}

// onRaft reports whether the storage backend is raft or unknown. Only raft has an index.
func (r Run) onRaft() bool {
	return r.Final == nil || r.Final.Storage == "" || r.Final.Storage == "raft"
}

// oldReads returns which pods may serve stale reads by design.
func (r Run) oldReads() history.OldReads {
	if r.Final == nil {
		return ""
	}
	return r.Final.OldReads
}

// unread returns why the final state is incomplete, or "" if it is complete.
func (r Run) unread() string {
	if r.Final == nil {
		return "the run ended early"
	}
	return r.Final.Unread
}

// withoutExpired returns the operations without the failures that the expiry of the load's token explains.
func (r Run) withoutExpired() []history.Op {
	expired := func(op history.Op) bool {
		return op.Outcome == history.Fail && op.Kind != history.Append && op.Return >= r.Final.TokenExpires
	}
	if r.Final == nil || r.Final.TokenExpires == 0 || !slices.ContainsFunc(r.Ops, expired) {
		return r.Ops
	}
	return slices.DeleteFunc(slices.Clone(r.Ops), expired)
}

// lostAccess returns the first rejected read if the final state is unreadable because Vault lost the load's token or
// mount.
func (r Run) lostAccess() (history.Op, bool) {
	if r.Final == nil || r.Final.Unread == "" {
		return history.Op{}, false
	}
	return history.LostAccess(r.Ops)
}

// current returns the run without the responses of standbys that may be stale by design.
func (r Run) current() Run {
	if r.unread() != "" || len(r.Due) == 0 { // the standbys may not have caught up
		r.Ops = history.WithoutOld(r.Ops, r.oldReads(), r.Events)
	} else {
		r.Ops = history.WithoutUnsettled(r.Ops, r.oldReads(), r.Events, r.Due[len(r.Due)-1])
	}
	return r
}

// Tell adds the timeline's events to a run that has none yet.
func (r *Run) Tell(events []timeline.Event) {
	for _, e := range events {
		r.addEvent(e)
	}
	r.sort()
}

func (r *Run) addEvent(e timeline.Event) {
	if e.Kind == timeline.Operation {
		r.Due = append(r.Due, e.At.UnixNano())
		return
	}
	r.Events = append(r.Events, e)
}

func (r *Run) sort() {
	slices.Sort(r.Due)
	timeline.Sort(r.Events)
}

// Read reads a run from its directory. A run that ended before its final state
// was read has no Final.
func Read(dir string) (Run, error) {
	var run Run
	var err error
	run.Ops, err = history.Load(filepath.Join(dir, history.File))
	if errors.Is(err, fs.ErrNotExist) {
		return run, fmt.Errorf("%s does not contain %s: specify the directory of a run that injected faults, such as artifacts/latest",
			dir, history.File)
	}
	if err != nil {
		return run, err
	}
	if err := run.readTimeline(filepath.Join(dir, timeline.File)); err != nil {
		return run, err
	}
	final, err := history.LoadFinal(filepath.Join(dir, history.FinalFile))
	switch {
	case err == nil:
		run.Final = &final
		return run, final.CheckComplete(run.Ops)
	case !errors.Is(err, fs.ErrNotExist):
		return run, err
	}
	return run, nil
}

func (r *Run) readTimeline(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("opening the timeline: %w", err)
	}
	defer file.Close()
	if err := timeline.Scan(file, r.addEvent); err != nil {
		return fmt.Errorf("in %s: %w", path, err)
	}
	r.sort()
	return nil
}
