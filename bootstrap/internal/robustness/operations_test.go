//go:build e2e && linux

package robustness

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/hashicorp/vault/api"
	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/migrationtest"
)

// operation is a runbook, or a mistake.
type operation struct {
	name string
	// failpoints are reached with both seals. One that is listed again is chosen more often.
	failpoints []string
	// threats are the faults of what the operation depends on most.
	threats []*fault
	// run arms the step's fault, and returns after its end.
	run func(*world, step)
}

var restoreFailpoints = []string{"restore-before-mark", "restore-before-init", "restore-after-init", "restore-before-load",
	"restore-after-upload", "restore-loaded", "restore-opened", "restore-unsealed"}

var (
	firstStart = &operation{
		name: "the first start", run: (*world).firstStart,
		failpoints: []string{"after-sign-claimed", "after-add-vault-unseal-share-2", "after-add-vault-unseal-share-4",
			"after-add-vault-root-token", "before-sign-stored", "after-create-token-provisioner", "before-revoke-root"},
		threats: []*fault{killProcess, killVault, powerFailure, lostResponse, keyStoreLags},
	}
	migration = &operation{
		name: "a migration", run: (*world).migrate,
		failpoints: []string{"restore-after-init", "restore-loaded", "rotate-encryption-key", "rotate-stored",
			"migrate-rekeyed", "migrate-settled"},
		threats: []*fault{killProcess, killVault, refusedWrite, keyStoreLags},
	}
	rotation = &operation{
		name: "a rotation", run: (*world).rotate,
		failpoints: []string{"rotate-prepared", "after-ceremony", "rotate-encryption-key", "after-add-vault-unseal-share-3",
			"rotate-stored", "rotate-stored", "rotate-stored", "rotate-stored", "rotate-committed"},
		threats: []*fault{pausePeers, pausePeers, killPeers, killProcess, refusedWrite, rawAuditDevice},
	}
	mistakenRestore = &operation{
		name: "a restore next to production", run: (*world).restoreByMistake,
		threats: []*fault{cutOff, refusedWrite, refusedWrites},
	}
)

// operations can follow each other in any order.
var operations = []*operation{
	rotation, rotation, rotation, mistakenRestore, mistakenRestore,
	{name: "a restart", run: (*world).restart, threats: []*fault{keyStoreDown, killPeers, fileHalfUpdate}},
	{name: "break-glass", run: (*world).breakGlass, failpoints: []string{"after-ceremony", "after-add-vault-root-token"},
		threats: []*fault{killProcess, lostResponse, keyStoreLags, rawAuditDevice}},
	{name: "a snapshot", run: (*world).snapshot, threats: []*fault{pauseVault, killProcess, fullVolume, fileMissing}},
	{name: "a new certificate", run: (*world).renewCertificate, threats: []*fault{fileHalfUpdate, fileMissing}},
	{name: "a new CA of the cluster", run: (*world).changeClusterCA, threats: []*fault{powerFailure, keyStoreDown, refusedWrites}},
	{name: "a restore in place", run: (*world).restoreInPlace, failpoints: restoreFailpoints,
		threats: []*fault{killProcess, killVault, fullVolume}},
	{name: "a restore elsewhere", run: (*world).restoreElsewhere, failpoints: restoreFailpoints,
		threats: []*fault{killProcess, refusedWrites, lostResponse, keyStoreLags}},
	{name: "a copy", run: (*world).restoreCopy, failpoints: restoreFailpoints, threats: []*fault{killProcess, keyStoreDown}},
	{name: "take-over", run: (*world).takeOver, threats: []*fault{refusedWrite, lostResponse, keyStoreLags}},
	{name: "recover-quorum", run: (*world).recoverQuorum, failpoints: []string{"quorum-requested", "quorum-restarting", "quorum-accepted"},
		threats: []*fault{killProcess, killVault, fullVolume, powerFailure}},
	{name: "a cloned volume", run: (*world).clone, threats: []*fault{cutOff, keyStoreDown, refusedWrites}},
}

func (w *world) firstStart(s step) {
	d := w.deploy("production", false)
	w.production = d
	w.startUnderFault(d, s)
	w.requireFault()
	w.converge(d)
	w.complete(d, "break-glass")
	root, err := w.ring.Get(w.t.Context(), w.ring.Root())
	must(w.t, err)
	admin := d.vault(d.address(0), string(root))
	must(w.t, admin.Sys().Mount("kv", &api.MountInput{Type: "kv"}))
	created, err := admin.Auth().Token().CreateOrphan(&api.TokenCreateRequest{})
	must(w.t, err)
	w.token = created.Auth.ClientToken
	w.noteSecrets()
	w.complete(d, "break-glass", "--revoke")
	d.startClient()
}

// startUnderFault starts the pods first, unless the fault does not need them.
func (w *world) startUnderFault(d *deployment, s step) {
	if s.failpoint != "" || s.fault != nil && s.fault.precedes {
		w.arm(s, d.pods[0])
		d.start()
		return
	}
	d.start()
	w.arm(s, d.pods[0])
}

func (w *world) migrate(s step) {
	source := migrationtest.Start(w.t, w.vault, 3, 2)
	written := fmt.Sprint("write-source0-", time.Now().UnixMilli())
	_, err := source.Root.Logical().Write("kv/"+written, map[string]any{"value": written})
	must(w.t, err)
	for _, key := range source.Init.KeysB64 {
		w.secrets[key] = origin{name: "a key of the source", isKey: true}
	}
	plan := source.Plan()
	plan.Token, plan.RevokeRootTokens, w.token = []byte(source.Token), true, source.Token
	var input bytes.Buffer
	must(w.t, plan.Send(&input))

	d := w.deploy("production", true)
	w.production = d
	d.client.expect([]string{written})
	d.startClient()
	d.start()
	w.load(d, s, input.Bytes(), "migrate")
	w.converge(d)
	d.powerOff()
	d.render(false) // deploy --source-stopped
	d.start()
}

func (w *world) restart(s step) {
	d := w.production
	p := d.pods[s.variant%len(d.pods)]
	if s.fault == powerFailure { // it would otherwise wait for the hooks
		w.arm(s, p)
		w.requireFault()
		s.fault = nil
	}
	w.arm(s, p)
	p.replace()
	w.requireFault()
}

func (w *world) rotate(s step) { w.runUnderFault(w.production.active(), s, "rotate") }

func (w *world) breakGlass(s step) {
	w.runUnderFault(w.production.active(), s, "break-glass")
	w.noteSecrets()
	w.complete(w.production, "break-glass", "--revoke")
}

func (w *world) snapshot(s step) {
	// The next snapshot begins a few seconds after the delay that a step can have.
	w.awaitSnapshot(w.production)
	time.Sleep(5 * time.Second)
	w.arm(s, w.production.active())
	w.requireFault()
	w.converge(w.production)
	w.awaitSnapshot(w.production)
}

func (w *world) renewCertificate(s step) {
	d := w.production
	active := d.active()
	d.pair = d.issue()
	d.publishFiles()
	w.arm(s, active)
	w.requireFault()
	w.require("the new certificate in every Vault", func() (err error) {
		for _, p := range d.pods {
			err = errors.Join(err, p.servesCertificate(d.pair))
		}
		return err
	})
}

// changeClusterCA gives the deployment another name, and so a new series of snapshots.
func (w *world) changeClusterCA(s step) {
	d := w.production
	active := d.active()
	d.changeCA()
	w.arm(s, active)
	w.requireFault()
	w.converge(d)
	w.awaitSnapshot(d)
}

func (w *world) restoreInPlace(s step) {
	d := w.production
	writes := w.loseProduction(s.variant%2 == 0)
	d.client.expect(writes)
	d.each((*pod).newVolume)
	d.start()
	w.load(d, s, nil, "restore", "--from", "latest")
}

// loseProduction stops it, and returns the writes of its newest intact snapshot.
func (w *world) loseProduction(damageNewest bool) []string {
	d := w.production
	w.awaitSnapshot(d)
	if damageNewest {
		w.awaitSnapshot(d)
	}
	d.powerOff()
	newest, err := w.newestSnapshot(d, w.began)
	must(w.t, err)
	if damageNewest {
		w.logf("truncating %s", newest.path)
		must(w.t, os.Truncate(newest.path, 4096))
		newest, err = w.newestSnapshot(d, w.began)
		must(w.t, err)
	}
	w.logf("the snapshot to restore is %s", newest.path)
	return newest.writes
}

func (w *world) restoreElsewhere(s step) {
	old := w.replaceProduction(s)
	// A cleanup of the key store must not bring the old Vault back.
	defer w.disableOldVersions(w.ring.ClaimID())()
	old.powerOff()
	w.requireReturnsSealed(old)
	old.remove()
}

// replaceProduction recovers from the loss of its cluster, which then returns.
func (w *world) replaceProduction(s step) (old *deployment) {
	old = w.recoverElsewhere(s)
	w.requireReturnsSealed(old)
	return old
}

func (w *world) recoverElsewhere(s step) (old *deployment) {
	old = w.production
	writes := w.loseProduction(s.variant%4 == 0)
	d := w.deploy("production", false)
	w.production = d
	d.client.expect(writes)
	d.startClient()
	d.start()
	w.load(d, s, nil, "restore", "--from", "latest")
	w.converge(d)
	return old
}

func (w *world) takeOver(s step) {
	old := w.replaceProduction(step{variant: 1})
	restored := w.production
	command := advisedCommand(old.pods[0].status().Why)
	if command == nil {
		w.fatalf("/status does not say how to return to the old Vault: %v", old.describe())
	}
	w.production = old
	w.arm(s, old.pods[0])
	w.require("a take-over", func() error {
		defer w.outlastFault()
		_, err := w.command(old.pods[0], nil, command...)
		return err
	})
	w.requireFault()
	w.requireSealed(restored)
	restored.remove()
}

// restoreByMistake tests a recovery with production's settings, and names no Vault.
func (w *world) restoreByMistake(s step) {
	w.awaitSnapshot(w.production)
	d := w.deploy("staging", false)
	defer d.remove()
	d.start()
	w.require("empty pods", d.empty)
	w.arm(s, d.pods[0])
	_, err := w.command(d.pods[0], nil, "restore", "--from", "latest")
	if err == nil {
		w.fatalf("a restore has replaced production without its name")
	}
	w.requireFault()
	w.require("no change by the refused restore", d.empty)
}

func (w *world) restoreCopy(s step) {
	w.awaitSnapshot(w.production)
	newest, err := w.newestSnapshot(w.production, w.began)
	must(w.t, err)
	d := w.deploy("copy", true)
	defer d.remove()
	d.client.expect(newest.writes)
	d.startClient()
	d.start()
	w.load(d, s, nil, "restore", "--from", "latest")
	w.requireWrites(d)
}

// recoverQuorum loses two volumes. The survivor must have what it had applied by then.
func (w *world) recoverQuorum(s step) {
	d := w.production
	survivor, required := d.pods[s.variant%len(d.pods)], d.client.requirements()
	leader, err := d.vault(d.active().ip, "").Sys().Leader()
	must(w.t, err)
	w.require("a survivor that has caught up", func() error {
		own, err := d.vault(survivor.ip, "").Sys().Leader()
		if err == nil && own.RaftAppliedIndex < leader.RaftCommittedIndex {
			err = errors.New("it is behind")
		}
		return err
	})
	for _, p := range d.others(survivor) {
		p.powerOff()
	}
	d.client.expect(required)
	for _, p := range d.others(survivor) {
		p.replaceWithVolume()
	}
	var command []string
	w.require("advice to recover the quorum", func() error {
		command = advisedCommand(survivor.status().Why)
		if command == nil {
			return d.describe()
		}
		return nil
	})
	w.arm(s, survivor)
	_, err = w.command(survivor, nil, command...)
	if err != nil { // /status then advises it again
		w.outlastFault()
		w.converge(d)
	}
	w.requireFault()
}

// clone starts copies of production's volumes in another cluster, as a backup tool does in the test of a recovery.
func (w *world) clone(s step) {
	production := w.production
	d := w.deploy("clone", false)
	defer d.remove()
	for i, p := range production.pods {
		vault := scene{w: w, pod: p}
		vault.signal(vault.vault(), unix.SIGSTOP)
		output, err := exec.Command("cp", "-a", p.volume("data")+"/.", d.pods[i].volume("data")).CombinedOutput()
		vault.signal(vault.vault(), unix.SIGCONT)
		if err != nil {
			w.fatalf("copying the volume: %v: %s", err, output)
		}
	}
	d.startClient()
	w.startUnderFault(d, s)
	w.requireFault()
	if w.requireOneVaultOrTwoReports(production, d) {
		w.awaitSnapshot(d)
		writes := w.loseProduction(false)
		time.Sleep(10 * time.Second) // the clone has the newest snapshot
		production.client.expect(writes)
		production.each((*pod).newVolume)
		production.start()
		w.load(production, step{}, nil, "restore", "--from", "latest")
	}
}
