package runbook

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestSelectAuditFiles(t *testing.T) {
	g, v := NewWithT(t), stack
	set := &appsv1.StatefulSet{Name: "vault"}
	set.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{Name: "data"}, {Name: "audit"}}
	set.Spec.Template.Spec.Containers = []corev1.Container{{Name: "vault", VolumeMounts: []corev1.VolumeMount{
		{Name: "data", MountPath: "/vault/data"}, {Name: "audit", MountPath: "/vault/audit"}, {Name: "scratch", MountPath: "/tmp"},
	}}}
	devices := map[string]*api.Audit{
		"former option/": {Type: "file", Options: map[string]string{"path": "/vault/data/old.log"}},
		"socket/":        {Type: "socket", Options: map[string]string{"address": "/vault/data/socket"}},
	}
	for _, file := range []string{"/vault/data/audit.log", "/vault/audit/kept.log", "/tmp/a.log", "STDOUT", "discard", "/dev/stdout"} {
		devices[file] = &api.Audit{Type: "file", Options: map[string]string{"file_path": file}}
	}
	v.selectAuditFiles(devices, set)
	g.Expect(v.AuditFiles).To(ConsistOf("/vault/data/audit.log", "/vault/data/old.log", "/tmp/a.log"))
	g.Expect(v.AuditUnknown).To(BeEmpty())

	v.selectAuditFiles(map[string]*api.Audit{"file/": {Type: "file", Options: map[string]string{"file_path": "audit.log"}}}, set)
	g.Expect(v.AuditUnknown).To(ContainSubstring("relative path audit.log"))
}

func TestTheRollbackRefusesIfTheAuditDevicesAreUnknown(t *testing.T) {
	g, v := NewWithT(t), stack
	v.readAuditFiles(t.Context(), &target.Target{Client: fake.NewClientset()}, &appsv1.StatefulSet{})
	w := scriptOf(t, v)
	w.saved(v, archive(t, "sealed sums"))
	out, err := w.restore(skipFirst)
	g.Expect(err).To(HaveOccurred())
	g.Expect(out).To(ContainSubstring("(sys/audit) could not be read"))
	g.Expect(w.read("calls")).To(BeEmpty())

	out, err = w.restore(skipFirst + "y\n" + v.Cluster + "\n")
	g.Expect(err).NotTo(HaveOccurred(), out)
}

func TestTheRollbackFirstCopiesTheAuditFiles(t *testing.T) {
	audited, volume := stack, t.TempDir()
	audited.Sidecar, audited.AuditFiles = "", []string{filepath.Join(volume, "vault's audit.log"), filepath.Join(volume, "unused")}
	files := []string{"vault's audit.log", "vault's audit.log.2.gz", "vault's audit-20270110.log"}
	for _, name := range append(files, "vault's audit.db") {
		must(t, os.WriteFile(filepath.Join(volume, name), []byte(name), 0o600))
	}
	for _, c := range []struct {
		name, fail, answers string
		deletes             bool
	}{
		{"all pods", "", saveFirst, true},
		{"the first step is skipped", "", skipFirst, true},
		{"a pod is down", "exec vault-1", skipFirst, false},
		{"a download fails", "vault-0 -c vault -- cat", skipFirst, false},
		{"the loss is accepted", "exec vault-1 -c vault -- cat", skipFirst + "y\n" + stack.Cluster + "\n", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			g, w := NewWithT(t), scriptOf(t, audited)
			w.saved(audited, archive(t, "sealed sums"))
			w.write("meanwhile", `case "$*" in *"s audit"*) (shift 9; "$@");; esac`)
			w.fail = c.fail
			out, err := w.restore(c.answers)
			g.Expect(err == nil).To(Equal(c.deletes), out)
			g.Expect(strings.Contains(w.read("calls"), "[scale]")).To(Equal(c.deletes))
			copies, err := filepath.Glob(filepath.Join(w.dir, "audit-*", "vault-2_*"))
			g.Expect(err).NotTo(HaveOccurred())
			var contents []string
			for _, file := range copies {
				contents = append(contents, w.read(strings.TrimPrefix(file, w.dir)))
			}
			g.Expect(contents).To(ConsistOf(files))
		})
	}
}
