package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/bootstrap/snapshot"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// awaitServedAs waits until the volume records a name.
func (s site) awaitServedAs(name string) {
	s.rig.T.Helper()
	note := func() ([]byte, error) { return os.ReadFile(filepath.Join(s.markers(), "served")) }
	NewWithT(s.rig.T).Eventually(note, settle).Should(BeEquivalentTo(name))
}

// emptyVolume replaces the volume of a site that is powered off.
func (s site) emptyVolume() {
	must(s.rig.T, os.RemoveAll(s.Data()))
	must(s.rig.T, os.MkdirAll(s.markers(), 0o700))
}

// snapshotNow restarts the sidecar with a short interval until it has stored a snapshot, and returns its name.
func (s site) snapshotNow() string {
	s.rig.T.Helper()
	extra, began := s.extra, time.Now()
	must(s.rig.T, s.stop())
	s.extra = append(extra[:len(extra):len(extra)], "-snapshot-every", "1s")
	s.startSidecar()
	taken := s.await("having taken a snapshot", settle, func(st status.Status) bool {
		return tookSnapshot(st) && st.Snapshot.At.After(began)
	})
	must(s.rig.T, s.stop())
	s.extra = extra
	s.startSidecar()
	return taken.Snapshot.Name
}

func TestAClone(t *testing.T) {
	testprogram.Vault(t)
	testAClone(t, false)
}

func testAClone(t *testing.T, autoUnseal bool) {
	g := NewWithT(t)
	r, original, clone := newSites(t, autoUnseal)
	original.start()
	original.await("serving", settle, serves)
	original.awaitServedAs(original.name())
	original.powerOff()
	must(t, os.RemoveAll(clone.Data()))
	must(t, os.CopyFS(clone.Data(), os.DirFS(original.Data())))
	original.start()
	original.await("serving", settle, serves)
	// A real clone has the same node ID and address.
	clone.env = append(clone.env, "VAULT_RAFT_NODE_ID="+original.Name)

	// The original answers, although the first attempts to ask it fail.
	r.Fault(secretmanager.Fault{Mode: secretmanager.FaultUnavailable, Method: "AddSecretVersion", Secret: r.Ring.ClaimID()})
	clone.start()
	g.Eventually(clone.log.String, settle).Should(ContainSubstring("cannot ask"))
	r.Heal()
	clone.await("sealed", settle, explains("blocked", "still running", "take-over --supersede "+original.name()))
	original.await("serving", settle, servesAlone)
	must(t, original.stop())
	g.Consistently(clone.Active, 4*keys.WatchInterval).Should(BeFalse(), "later silence does not undo the answer")

	// Without an answer, the clone serves, and both report that.
	clone.powerOff()
	clone.start()
	clone.await("reporting the original", settle, warns(status.SecondVault, "take-over --supersede "+original.name()))
	original.startSidecar()
	original.await("reporting the clone", settle, warns(status.SecondVault, "take-over --supersede "+clone.name()))

	// The original restores its own snapshot, although the clone's is newer.
	root := original.Client(r.secret(r.Ring.Root()))
	must(t, root.Sys().Mount("original", &api.MountInput{Type: "kv"}))
	original.snapshotNow()
	clone.snapshotNow()
	original.powerOff()
	original.emptyVolume()
	original.start()
	original.await("empty", settle, explains("waiting", "restore a snapshot"))
	must(t, original.restoreLatest(t))
	g.Eventually(root.Sys().ListMounts, settle).Should(HaveKey("original/"))

	must(t, original.takeOver(original.token, clone.name()))
	clone.awaitSuperseded(original, true)
	original.await("serving", settle, servesAlone)
}

func TestAChangeOfTheClusterCA(t *testing.T) {
	testprogram.Vault(t)
	g := NewWithT(t)
	r, s, _ := newSites(t, false)
	s.start()
	s.await("having taken a snapshot", settle, tookSnapshot)
	s.awaitServedAs(s.name())

	// A running pod proves that the new name is no clone.
	s.changeCA()
	s.awaitServedAs(s.name())
	s.powerOff()
	s.start()
	s.await("serving", settle, servesAlone)
	g.Expect(s.log.String()).NotTo(ContainSubstring(`"reason":"renamed"`))

	// Otherwise Vault serves even without the claim, and one command ends the warning.
	earlier := s.name()
	s.powerOff()
	s.changeCA()
	r.Fault(secretmanager.Fault{Mode: secretmanager.FaultDeny, Method: "AccessSecretVersion", Secret: r.Ring.ClaimID()})
	s.start()
	s.await("serving with a warning", settle, warns(status.SecondVault, "take-over --supersede "+earlier))
	r.Heal()
	s.awaitServedAs(s.name())
	must(t, s.takeOver(s.token, earlier))
	s.await("serving", settle, servesAlone)

	// A damaged snapshot does not lead to one from before the change.
	s.snapshotNow()
	s.snapshotNow()
	s.powerOff()
	own, err := filepath.Glob(r.Path("snapshots/vault-*" + keys.History(nil).SeriesSuffix(s.name()) + ".snap"))
	must(t, err)
	must(t, os.Truncate(own[len(own)-1], 1000))
	s.emptyVolume()
	s.start()
	s.await("empty", settle, explains("waiting", "restore a snapshot"))
	next := filepath.Base(own[len(own)-2])
	err = s.restoreLatest(t)
	g.Expect(err).To(MatchError(snapshot.ErrBad))
	g.Expect(err).To(MatchError(ContainSubstring("`bootstrap restore --from " + next + "`")))
	must(t, s.restoreLatest(t, "-from", next))
	s.await("serving", settle, servesAlone)
}

// A pod that restarts with the new CA must not take its own peer for the original of a clone.
func TestARollingChangeOfTheClusterCA(t *testing.T) {
	testprogram.Vault(t)
	g := NewWithT(t)
	account := filepath.Dir(newKubeAPI(t).token)
	var sites []site
	for _, p := range newRig(t, 2).pods {
		s := site{p, filepath.Join(t.TempDir(), "token")}
		must(t, os.CopyFS(filepath.Dir(s.token), os.DirFS(account)))
		p.extra = []string{"-kube-token-file", s.token, "-fence=false"}
		s.start()
		sites = append(sites, s)
	}
	lagging, restarted := sites[0], sites[1]
	restarted.await("ready", settle, ready)
	restarted.awaitServedAs(restarted.name())
	restarted.powerOff()
	restarted.changeCA()
	restarted.extra = append(restarted.extra, "-peers", lagging.URL())
	restarted.start()
	restarted.await("ready", settle, ready)
	g.Expect(restarted.log.String()).NotTo(ContainSubstring(`"reason":"renamed"`))
	restarted.awaitServedAs(restarted.name())

	must(t, os.WriteFile(filepath.Join(filepath.Dir(lagging.token), "ca.crt"), restarted.ca(), 0o600))
	lagging.awaitServedAs(restarted.name())
	for _, s := range sites {
		s.await("without a warning", settle, func(st status.Status) bool {
			return ready(st) && st.Warnings[status.SecondVault] == ""
		})
	}
}
