package runbook

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
)

func TestTheRollbackFirstCopiesTheAuditFiles(t *testing.T) {
	audited := stack
	files := filepath.Join(t.TempDir(), "audit.log")
	audited.AuditFiles = auditFiles(corev1.Container{Env: []corev1.EnvVar{{Name: "AUDIT_FILES", Value: files + ",stdout"}}})
	for suffix, record := range map[string]string{".2": "first\n", ".1": "second\n", "": "third\n"} {
		must(t, os.WriteFile(files+suffix, []byte(record), 0o600))
	}
	for _, c := range []struct {
		name, fail, answers string
		deletes             bool
	}{
		{"all pods", "", "", true},
		{"a pod is down", "exec vault-1", "y\n", false},
		{"its loss is accepted", "exec vault-1", stack.Cluster + "\n", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			g, w := NewWithT(t), scriptOf(t, audited)
			w.saved(audited, archive(t, "sealed sums"))
			w.write("meanwhile", `case "$*" in *audit.log*) for script; do :; done; sh -c "$script";; esac`)
			w.fail = c.fail
			out, err := w.restore(saveFirst + c.answers)
			g.Expect(err == nil).To(Equal(c.deletes), out)
			g.Expect(strings.Contains(w.read("calls"), deletion)).To(Equal(c.deletes))
			copies, err := filepath.Glob(filepath.Join(w.dir, "audit-*", "vault-2.log"))
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(copies).To(HaveLen(1))
			g.Expect(os.ReadFile(copies[0])).To(BeEquivalentTo("first\nsecond\nthird\n"))
		})
	}
}
