package control

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// DefaultDir is where the StatefulSet mounts the directory.
const DefaultDir Dir = "/run/control"

// Dir is the directory that the pod's containers share.
type Dir string

// Flag registers the flag that sets the directory.
func (d *Dir) Flag(flags *flag.FlagSet) {
	flags.StringVar((*string)(d), "control-dir", string(DefaultDir),
		"directory for the communication with the supervisor in Vault's container; both containers must mount it")
}

// State is what the pod's containers know about Vault.
type State struct {
	// Process describes the current start of Vault's container.
	Process Process
	// Loading lasts from Vault's announcement that it becomes active until its next response, so that a restarted
	// sidecar does not mistake a loading Vault for a hung one.
	Loading bool
	// Unsealed means that the Vault which the sidecar last started has unsealed itself.
	Unsealed bool
	// Handover is the progress since Vault's preStop hook began, and HandoverError the reason if it failed.
	Handover      Handover
	HandoverError string
	// Peers has the addresses of the other pods' sidecars, separated by commas.
	Peers string
	// PeerAloneAt is when a peer last reported that its sidecar is down.
	PeerAloneAt time.Time
	Recovery    Recovery
	// Recovering lasts from Vault's start with peers.json until the sidecar sees that the quorum is back.
	Recovering bool
}

// Process is reset by the supervisor before Vault starts.
type Process struct {
	PID int
	// Certificate and CA are the files as they were before Vault read them, so that no change is missed.
	Certificate, CA string
	// AwaitsStart means that Vault has an auto-unseal seal, and starts only after the sidecar has cleared this field.
	AwaitsStart bool
	// ActiveSince is when Vault announced that it becomes active, and SteppedDown when it last gave that up. At most
	// one of them is set.
	ActiveSince, SteppedDown time.Time
	// LeaderlessSince is set while Vault is a standby that receives nothing from a Raft leader.
	LeaderlessSince time.Time
	// StoppingSince is when Vault's preStop hook began.
	StoppingSince time.Time
	// StartError is set while Vault could not start again with its mounted certificate or configuration.
	StartError string
}

// Handover is the progress of the transfer of leadership before Vault stops.
type Handover uint8

// The steps of a handover.
const (
	// NoHandover means that the sidecar has not noticed a stop.
	NoHandover Handover = iota
	// HandoverBegun makes the preStop hooks wait.
	HandoverBegun
	// HandoverDone lets Vault stop, whatever the outcome.
	HandoverDone
	// HandoverStuck means that Vault stepped down and no pod took over, so Vault must be killed.
	HandoverStuck
)

// lockTimeout limits the wait for a container that was frozen during its update.
const lockTimeout = 2 * time.Second

func (d Dir) stateFile() string { return filepath.Join(string(d), "state.json") }

// State returns the zero value until the first update, and if the file cannot be read.
func (d Dir) State() State {
	s, _ := d.read() // an update reports the error
	return s
}

func (d Dir) read() (s State, err error) {
	content, err := os.ReadFile(d.stateFile())
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	} else if err != nil {
		return s, err
	}
	err = json.Unmarshal(content, &s)
	return s, err
}

// Update changes the state. No other update runs meanwhile.
func (d Dir) Update(change func(*State)) error {
	err := d.update(change)
	if err != nil {
		return fmt.Errorf("updating the state of Vault's container (mount a volume that both containers share at %s, "+
			"or set --control-dir): %w", d, err)
	}
	return nil
}

func (d Dir) update(change func(*State)) error {
	dir, err := os.Open(string(d))
	if err != nil {
		return err
	}
	defer dir.Close() // releases the lock
	err = lock(dir)
	if err != nil {
		return err
	}
	before, err := d.read()
	if err != nil {
		return err
	}
	after := before
	change(&after)
	if after == before {
		return nil
	}
	content, err := json.Marshal(after)
	if err != nil {
		return err
	}
	return Replace(d.stateFile(), content)
}

func lock(dir *os.File) error {
	for deadline := time.Now().Add(lockTimeout); ; time.Sleep(time.Millisecond) {
		err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) || time.Now().After(deadline) {
			return err
		}
	}
}

// Replace writes a file on an in-memory volume atomically. Unlike google/renameio it does not fsync, because Vault waits
// for these files, and they do not outlast the node anyway.
func Replace(path string, content []byte) error {
	fresh := path + ".new"
	err := os.WriteFile(fresh, content, 0o640)
	if err != nil {
		return err
	}
	return os.Rename(fresh, path)
}
