package runbook

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
)

// Release 86b15dfc recorded the origin of the sample before.snap in both of its ways: with the code of `upgrade run`,
// and with rollback.sh.
func TestReleasedOriginIsVerified(t *testing.T) {
	for _, origin := range []string{"run.origin", "script.origin"} {
		t.Run(origin, func(t *testing.T) {
			g, w := NewWithT(t), scriptOf(t, stack)
			saved := releasedFile(t, "before.snap")
			w.write(stack.Snapshot, saved)
			w.write(stack.Snapshot+".origin", releasedFile(t, origin))
			path := filepath.Join(w.dir, stack.Snapshot)
			g.Expect(VerifyOrigin(path, stack.UID)).To(Succeed())
			g.Expect(VerifyOrigin(path, "other-set")).To(MatchError(ContainSubstring("another cluster or StatefulSet")))

			// The answers lack the cluster's name, which the script requires if it does not recognize the origin.
			out, err := w.restore(skipFirst)
			g.Expect(err).NotTo(HaveOccurred(), out)
			g.Expect(w.read("uploaded")).To(Equal(saved))

			w.write(stack.Snapshot, archive(t, "another"))
			g.Expect(VerifyOrigin(path, stack.UID)).To(MatchError(ContainSubstring("does not match the checksum")))
		})
	}
}

func releasedFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", "86b15dfc", name))
	must(t, err)
	return string(content)
}
