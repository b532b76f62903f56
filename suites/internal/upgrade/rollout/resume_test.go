package rollout

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/runbook"
)

func TestResumeRefusesTheStateOfAnotherVault(t *testing.T) {
	for want, c := range map[string]struct {
		startedOn, savedFrom types.UID
		content              string
	}{
		"started on UID other":        {"other", "this", "data"},
		"saved from another cluster":  {"this", "other", "data"},
		"does not match the checksum": {"this", "this", "da"},
	} {
		g, path := NewWithT(t), filepath.Join(t.TempDir(), "before.snap")
		g.Expect(os.WriteFile(path, []byte("data"), 0o600)).To(Succeed())
		g.Expect(runbook.Vault{UID: c.savedFrom}.RecordOrigin(path)).To(Succeed())
		g.Expect(os.WriteFile(path, []byte(c.content), 0o600)).To(Succeed())
		live := statefulSet(newImage, onDelete)
		live.UID = "this"
		live.Annotations = map[string]string{target.UpgradeNote: "{}", snapshotAnnotation: path, uidAnnotation: string(c.startedOn)}
		vault, client := cluster(live)

		opts := Options{Check: upgrade.Options{To: "2.0.1"}, Force: true, Logf: t.Logf}
		_, err := Run(t.Context(), measure.On(vault, measure.Options{}), opts)
		g.Expect(err).To(MatchError(ContainSubstring(want)))
		requireOnlyReads(t, client)
	}
}

func TestAnUpgradeContinuesOnlyOnItsStatefulSet(t *testing.T) {
	g, live := NewWithT(t), statefulSet(oldImage, rolling)
	live.UID = "this"
	vault, _ := cluster(live)
	first, err := readSet(t.Context(), vault, serving(t, nil))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(first.hold(t.Context(), newImage)).To(Succeed())

	resumed, err := readSet(t.Context(), vault, serving(t, nil))
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(resumed.startedOn).To(Equal(live.UID))
	g.Expect(resumed.verifyResume("")).To(Succeed())

	recreated := statefulSet(newImage, onDelete)
	recreated.UID = "other"
	first.t, _ = cluster(recreated)
	g.Expect(first.verify(t.Context())).To(MatchError(errReverted))
}
