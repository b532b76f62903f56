package rollout

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// withoutToken returns a prepared upgrade of a Vault on Raft, from which no snapshot can be read.
func withoutToken(t *testing.T, opts Options) *running {
	found, _ := cluster(statefulSet(oldImage, rolling))
	pods, replacer, _ := three(1)
	opts.Logf = t.Logf
	u := &running{
		vault: measure.On(found, measure.Options{}), live: &live{Target: found, raft: true}, roller: replacer,
		set: &set{t: found, uid: "0a1b2c3d-4", image: oldImage, next: newImage}, before: pods.pods, opts: opts,
		result: &Result{From: "1.21.1", To: "2.0.1", Answer: report.Go},
	}
	u.back.UID = u.set.uid
	return u
}

// useStateDir returns the directory of the default snapshots.
func useStateDir(t *testing.T) string {
	state := t.TempDir()
	t.Setenv("XDG_STATE_HOME", state)
	return filepath.Join(state, "vaultproof", "snapshots")
}

func TestADryRunPlansADefaultSnapshot(t *testing.T) {
	g, dir, u := NewWithT(t), useStateDir(t), withoutToken(t, Options{})
	u.result.DryRun = &Plan{}
	g.Expect(u.describe(t.Context(), u.result.DryRun)).To(Succeed())
	g.Expect(u.result.DryRun.NewSnapshot).To(BeTrue())
	g.Expect(u.result.DryRun.Snapshot).To(HavePrefix(filepath.Join(dir, "keeper-0a1b2c3d-before-2.0.1-")))
	g.Expect(u.back.Snapshot).To(Equal(u.result.DryRun.Snapshot))
	g.Expect(dir).NotTo(BeADirectory())
}

func TestAnUpgradeWithoutItsSnapshotChangesNothing(t *testing.T) {
	g, dir, u := NewWithT(t), useStateDir(t), withoutToken(t, Options{})
	found, client := cluster(statefulSet(oldImage, rolling))
	u.set.t = found
	_, err := execute(t.Context(), u, u.set, u.result)
	g.Expect(err).To(MatchError(MatchRegexp("nothing was changed.*sys/storage/raft/snapshot.*setup upgrade --policy")))
	requireOnlyReads(t, client)
	g.Expect(os.ReadDir(dir)).To(BeEmpty())
	info, err := os.Stat(dir)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(info.Mode().Perm()).To(BeEquivalentTo(0o700))
}

func TestUpgradesThatProceedWithoutASnapshot(t *testing.T) {
	useStateDir(t)
	g := NewWithT(t)
	forced, resumed := withoutToken(t, Options{Force: true}), withoutToken(t, Options{})
	resumed.set.held, resumed.roller.wasActive = true, true
	for _, u := range []*running{forced, resumed, withoutToken(t, Options{Disposable: true})} {
		g.Expect(u.keep(t.Context())).To(Succeed())
		g.Expect(u.set.snapshot).To(BeEmpty())
		g.Expect(u.result.Notes).To(ConsistOf(ContainSubstring("saved no snapshot")))
	}
	g.Expect(forced.result.Overridden).To(ConsistOf(ContainSubstring("no snapshot")))

	named := withoutToken(t, Options{Force: true, Snapshot: filepath.Join(t.TempDir(), "before.snap")})
	g.Expect(named.keep(t.Context())).To(MatchError(ContainSubstring("nothing was changed")))
}

func TestAnUpgradeInCIRequiresThePathOfItsSnapshot(t *testing.T) {
	g, dir := NewWithT(t), useStateDir(t)
	for _, force := range []bool{false, true} {
		u := withoutToken(t, Options{InCI: true, Force: force})
		g.Expect(u.describe(t.Context(), &Plan{})).To(MatchError(errInCI))
		g.Expect(u.keep(t.Context())).To(MatchError(errInCI))
	}
	g.Expect(dir).NotTo(BeADirectory())

	named := withoutToken(t, Options{InCI: true, Snapshot: filepath.Join(t.TempDir(), "before.snap")})
	onKind, withoutRaft := withoutToken(t, Options{InCI: true, Disposable: true}), withoutToken(t, Options{InCI: true})
	withoutRaft.live.raft = false
	for _, u := range []*running{named, onKind, withoutRaft} {
		g.Expect(u.describe(t.Context(), &Plan{})).To(Succeed())
	}
}

func TestTheDefaultSnapshotIsNeverAnArtifact(t *testing.T) {
	state := filepath.Dir(filepath.Dir(useStateDir(t)))
	link := filepath.Join(t.TempDir(), "artifacts")
	NewWithT(t).Expect(os.Symlink(state, link)).To(Succeed())
	for _, artifacts := range []string{state, link, filepath.Join(state, "vaultproof")} {
		_, err := withoutToken(t, Options{Artifacts: artifacts}).defaultSnapshot()
		NewWithT(t).Expect(err).To(MatchError(ContainSubstring("pass --snapshot FILE")), artifacts)
	}
}

func TestTheDefaultSnapshotOfAResumedUpgrade(t *testing.T) {
	dir := useStateDir(t)
	synctest.Test(t, func(t *testing.T) {
		g, u := NewWithT(t), withoutToken(t, Options{})
		g.Expect(os.MkdirAll(dir, 0o700)).To(Succeed())
		attempt := func() string {
			time.Sleep(time.Minute)
			path, err := u.defaultSnapshot()
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(path).NotTo(BeAnExistingFile())
			g.Expect(os.WriteFile(path, []byte("data"), 0o600)).To(Succeed())
			g.Expect(u.back.RecordOrigin(path)).To(Succeed())
			return path
		}
		u.set.snapshot = attempt()
		second := attempt()

		u.set.snapshot = filepath.Join(t.TempDir(), "before.snap")
		g.Expect(u.defaultSnapshot()).To(Equal(u.set.snapshot), "the user's own path")

		u.set.snapshot, u.set.readOnly, u.roller.wasActive = "", true, true
		g.Expect(u.chooseSnapshot(t.Context())).To(BeEmpty(), "the new version has been active")
		g.Expect(u.set.snapshot).To(Equal(second))
	})
}
