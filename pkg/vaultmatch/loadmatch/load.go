// Package loadmatch provides Gomega matchers for what clients observed while a test disrupted Vault:
//
//	load, err := probe.Start(ctx, vault.Config, probe.Options{Log: log, ...})
//	... // kill the active pod, upgrade, restore
//	final, err := load.Final(ctx)
//	err = load.Stop(ctx) // fetches the last records
//	seen := loadmatch.Load{Ops: load.Ops(), Final: &final, Events: log.Events()}
//	Expect(seen.Writes()).To(LoseNoWrite())
//	Expect(seen.Outages()).To(RecoverWithin(8 * time.Second))
//
// ReadLoad reads a Load from a stored run, so that it can be evaluated without the cluster. If a load
// has too little data for an assertion, for example no operations, its methods return an error along
// with the value, which fails every assertion.
package loadmatch

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/vaultproof/vaultproof/pkg/history"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/timeline"
)

// Load holds the observations of the clients.
type Load struct {
	// Ops lists the completed operations, from Prober.Ops.
	Ops []history.Op
	// Final is the state of the data after the load ended, from Prober.Final. It is nil if that state was not
	// read.
	Final *history.Final
	// Events is the timeline that the prober wrote to, from Log.Events.
	Events []timeline.Event
}

// ReadLoad reads the load of a run from its directory, such as artifacts/latest. A run that ended
// before its final state was read has no Final.
func ReadLoad(dir string) (Load, error) {
	var load Load
	var err error
	if load.Ops, err = history.Load(filepath.Join(dir, history.File)); err != nil {
		return load, err
	}
	final, err := history.LoadFinal(filepath.Join(dir, history.FinalFile))
	if err == nil {
		load.Final = &final
		if err := final.CheckComplete(load.Ops); err != nil {
			return load, err
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return load, err
	}
	file, err := os.Open(filepath.Join(dir, timeline.File))
	if err != nil {
		return load, fmt.Errorf("opening the timeline: %w", err)
	}
	defer file.Close()
	if load.Events, err = timeline.Read(file); err != nil {
		return load, fmt.Errorf("in %s: %w", file.Name(), err)
	}
	return load, nil
}

// Writes is the outcome of the writes that Vault acknowledged, including appends to journals.
type Writes struct {
	Acknowledged int
	Lost         []history.Loss
}

// Writes compares the acknowledged writes with the final state. It returns an error if either is missing.
func (l Load) Writes() (Writes, error) {
	var w Writes
	for i := range l.Ops {
		if op := &l.Ops[i]; op.Outcome == history.OK && (op.Kind == history.Write || op.Kind == history.Append) {
			w.Acknowledged++
		}
	}
	if w.Acknowledged == 0 {
		return w, errors.New("Vault acknowledged no writes, so none could be lost: run the load for longer")
	}
	if l.Final == nil {
		return w, errors.New("cannot determine whether writes were lost, because the final state was not read: set Load.Final from Prober.Final")
	}
	w.Lost = history.Lost(l.Ops, *l.Final)
	return w, nil
}

// Answers returns the operations in the timeline, in their scheduled order. It returns an error if there
// are none.
func (l Load) Answers() ([]timeline.Event, error) {
	var ops []timeline.Event
	for _, e := range l.Events {
		if e.Kind == timeline.Operation {
			ops = append(ops, e)
		}
	}
	if len(ops) == 0 {
		return nil, errors.New("cannot determine whether Vault responded, because the timeline has no operations: run the load for longer")
	}
	timeline.Sort(ops)
	return ops, nil
}

// Outages returns the outages of the entire load, as found by [probe.Outages]. It returns an error if no
// operation was scheduled for longer than [probe.Calm], because an outage could have been missed.
func (l Load) Outages() ([]probe.Window, error) {
	ops, err := l.Answers()
	if err != nil {
		return nil, err
	}
	end := ops[0].End()
	for i, op := range ops[1:] {
		if before := ops[i].At; op.At.Sub(before) > probe.Calm {
			return nil, fmt.Errorf("no operation was scheduled between %s and %s, so an outage could have been missed: run the load continuously, at one or more operations per second", clock(before), clock(op.At))
		}
		end = timeline.Later(end, op.End())
	}
	// The operations before the first failure establish the normal latency, which does not count as outage.
	for _, op := range ops {
		if !op.OK || took(op) >= probe.Patience {
			return probe.Outages(ops, op.At, end.Add(time.Nanosecond)), nil
		}
	}
	return nil, nil
}

// took returns the time from an operation's scheduled start to its end.
func took(op timeline.Event) time.Duration { return op.End().Sub(op.At) }
