//go:build e2e && linux

package robustness

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/vault/api"
	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
)

// fault is something that goes wrong during an operation.
type fault struct {
	name string
	// seconds are the possible durations.
	seconds []int
	// precedes means that the fault is in effect before the operation begins.
	precedes bool
	inject   func(scene) (undo func())
}

var (
	killProcess    = killing("a kill of the operation's process", scene.process)
	killVault      = killing("a kill of Vault", scene.vault)
	killPeers      = killing("a kill of the other Vaults", scene.peers)
	pauseVault     = pausing("a pause of Vault", scene.vault)
	pausePeers     = pausing("a pause of the other Vaults", scene.peers)
	powerFailure   = &fault{name: "a power failure", seconds: []int{1}, inject: failPower}
	refusedWrite   = keyStoreFault("one refused write to the key store", secretmanager.FaultUnavailable, addVersion, 1)
	refusedWrites  = keyStoreFault("a key store that refuses writes", secretmanager.FaultUnavailable, addVersion, 0)
	lostResponse   = keyStoreFault("a lost response of the key store", secretmanager.FaultLostReply, addVersion, 1)
	keyStoreDown   = keyStoreFault("a key store that is down", secretmanager.FaultUnavailable, "", 0)
	keyStoreLags   = keyStoreFault("a key store that lags", secretmanager.FaultLag, "", 0)
	cutOff         = &fault{name: "production without the key store", seconds: []int{35}, precedes: true, inject: cutOffProduction}
	fileMissing    = &fault{name: "a missing file", seconds: []int{12, 20}, inject: removeFile}
	fileHalfUpdate = &fault{name: "a half-updated file", seconds: []int{12, 20}, inject: updateHalf}
	fullVolume     = &fault{name: "a full volume", seconds: []int{3, 10}, inject: fillVolume}
	rawAuditDevice = &fault{name: "an audit device with log_raw", seconds: []int{35}, precedes: true, inject: logRaw}
)

// faults can accompany any operation. A damaged snapshot and a cloned volume are forms of operations.
var faults = []*fault{
	killProcess, killVault, killPeers, powerFailure,
	killing("a kill of the sidecar", scene.sidecar), killing("a kill of the supervisor", scene.supervisor),
	pauseVault, pausePeers, pausing("a pause of the operation's process", scene.process),
	pausing("a pause of the sidecar", scene.sidecar), pausing("a pause of the supervisor", scene.supervisor),
	refusedWrite, refusedWrites, lostResponse, keyStoreDown, keyStoreLags,
	keyStoreFault("a key store that denies access", secretmanager.FaultDeny, "", 0),
	fileMissing, fileHalfUpdate, fullVolume,
}

const addVersion = "AddSecretVersion"

func killing(name string, targets func(scene) []int) *fault {
	return &fault{name: name, seconds: []int{0}, inject: func(s scene) func() {
		ids, sidecar := targets(s), s.pod.container(sidecarContainer)
		if sidecar != nil && slices.Contains(ids, sidecar.process.Load().Pid) {
			sidecar.excused.Store(true)
		}
		s.signal(ids, unix.SIGKILL)
		return func() {}
	}}
}

// pausing lasts longer than Raft's lease, than an election, or than the supervisor waits for a sidecar.
func pausing(name string, targets func(scene) []int) *fault {
	return &fault{name: name, seconds: []int{1, 1, 4, 16}, inject: func(s scene) func() {
		ids := targets(s)
		s.signal(ids, unix.SIGSTOP)
		return func() {
			for _, id := range ids {
				group, _ := unix.Getpgid(id)
				if group != unix.Getpgrp() && group > 1 { // a command, with its nsenter
					id = -group
				}
				_ = unix.Kill(id, unix.SIGCONT) // it may have been killed
			}
		}
	}}
}

func (s scene) signal(ids []int, signal unix.Signal) {
	if len(ids) == 0 {
		s.w.logf("the fault's process is not running")
	}
	for _, id := range ids {
		_ = unix.Kill(id, signal) // it may have just exited
	}
}

func processesOf(p *pod, name, prefix string) []int {
	c := p.container(name)
	if c == nil {
		return nil
	}
	return c.processes(prefix)
}

func firstProcess(p *pod, name string) []int {
	c := p.container(name)
	if c == nil || c.process.Load().Exited() {
		return nil
	}
	return []int{c.process.Load().Pid}
}

func (s scene) sidecar() []int { return firstProcess(s.pod, sidecarContainer) }

func (s scene) vault() []int { return processesOf(s.pod, vaultContainer, "/bin/vault server") }

func (s scene) supervisor() []int {
	return processesOf(s.pod, vaultContainer, "/run/supervisor/supervisor run")
}

func (s scene) peers() (ids []int) {
	for _, peer := range s.pod.d.others(s.pod) {
		ids = append(ids, scene{pod: peer}.vault()...)
	}
	return ids
}

// process is the one at the failpoint, or else the newest in the sidecar's container, which is a command if one runs.
func (s scene) process() []int {
	if s.pid != 0 {
		return []int{s.pid}
	}
	ids := processesOf(s.pod, sidecarContainer, "/usr/local/bin/bootstrap")
	slices.Sort(ids)
	return ids[max(0, len(ids)-1):]
}

func failPower(s scene) func() {
	s.pod.d.powerOff()
	return s.pod.d.start
}

func keyStoreFault(name string, mode secretmanager.FaultMode, method string, count int) *fault {
	return &fault{name: name, seconds: []int{3, 12}, inject: func(s scene) func() {
		one := secretmanager.Fault{Mode: mode, Method: method, Count: count}
		if mode == secretmanager.FaultLag {
			one.DelayMS = int(s.lasts.Milliseconds())
		}
		admin, ctx := s.w.keyStore.Admin, s.pod.d.exists
		s.w.ok(admin.AddFaults(ctx, one))
		return func() { _ = admin.ClearFaults(ctx) } // fails only after the test has
	}}
}

func cutOffProduction(s scene) func() {
	d := s.w.production
	d.cutOff.Store(true)
	return func() { d.cutOff.Store(false) }
}

// damageFile changes one of all mounted files.
func (s scene) damageFile(change func(files map[string]string, name string)) func() {
	d := s.pod.d
	all := d.files()
	volumes := slices.Sorted(maps.Keys(all))
	volume := volumes[s.variant%len(volumes)]
	names := slices.Sorted(maps.Keys(all[volume]))
	name := names[s.variant/len(volumes)%len(names)]
	s.w.logf("the file is %s/%s", volume, name)
	change(all[volume], name)
	return d.publishDamaged(volume, all[volume])
}

func (d *deployment) publishDamaged(volume string, files map[string]string) (undo func()) {
	d.filesDamaged.Store(true)
	d.publish(volume, files)
	return func() {
		d.publishFiles()
		d.filesDamaged.Store(false)
	}
}

func removeFile(s scene) func() {
	return s.damageFile(func(files map[string]string, name string) { delete(files, name) })
}

// updateHalf truncates a file, or replaces the certificate without its key.
func updateHalf(s scene) func() {
	if s.variant%2 == 0 {
		return s.damageFile(func(files map[string]string, name string) { files[name] = files[name][:len(files[name])/2] })
	}
	d := s.pod.d
	files := d.files()["tls"]
	files["tls.crt"] = string(d.issue().Cert)
	return d.publishDamaged("tls", files)
}

func fillVolume(s scene) func() {
	name := filepath.Join(s.pod.volume("data"), "filler")
	file, err := os.Create(name)
	for block := make([]byte, 1<<20); err == nil; {
		_, err = file.Write(block)
	}
	_ = file.Close()
	if !errors.Is(err, unix.ENOSPC) {
		s.w.ok(err)
	}
	return func() { s.w.ok(os.RemoveAll(name)) }
}

// rawLog is next to the stack's own audit log.
const rawLog = "raw.log"

func logRaw(s scene) func() {
	sys := s.pod.d.service().Sys()
	options := map[string]string{"file_path": "/vault/audit/" + rawLog, "log_raw": "true"}
	s.w.ok(sys.EnableAuditWithOptions("raw", &api.EnableAuditOptions{Type: "file", Options: options}))
	return func() { s.w.ok(sys.DisableAudit("raw")) }
}
