package fault

import (
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// cgroups is a directory that stands in for a pod's cgroups. Unlike the real files, these keep exactly what was written.
type cgroups struct {
	t    *testing.T
	root string
	// pod is the pod's UID, and pid the process in Vault's first container, whose ID is "original".
	pod, pid string
}

func newCgroups(t *testing.T) cgroups {
	return cgroups{t: t, root: t.TempDir(), pod: rand.Text(), pid: sleeper(t)}
}

// add creates the cgroup of a container, and returns a function that reads one of its files.
func (c cgroups) add(container, watched string, files map[string]string) func() string {
	g, staging := NewWithT(c.t), filepath.Join(c.root, "staging")
	dir := filepath.Join(c.root, "pod"+c.pod, "cri-containerd-"+container+".scope")
	g.Expect(os.MkdirAll(filepath.Dir(dir), 0o755)).To(Succeed())
	g.Expect(os.Mkdir(staging, 0o755)).To(Succeed())
	for name, content := range files {
		g.Expect(os.WriteFile(filepath.Join(staging, name), []byte(content), 0o600)).To(Succeed())
	}
	g.Expect(os.Rename(staging, dir)).To(Succeed()) // the files appear together, as in the kernel
	return func() string {
		content, err := os.ReadFile(filepath.Join(dir, watched))
		g.Expect(err).NotTo(HaveOccurred())
		return strings.TrimSpace(string(content))
	}
}

// local lists a process that has exited before Vault's, like a probe whose ID sorts first.
func (c cgroups) local(script string) string {
	prelude := "pod=" + c.pod + "\nprocesses() { echo 4194304; echo " + c.pid + "; }\nmates() { :; }\n"
	return prelude + strings.ReplaceAll(script, "/host-sys/fs/cgroup /sys/fs/cgroup", c.root)
}

func (c cgroups) run(script string, args ...string) string {
	c.t.Helper()
	return shell(c.t, c.local(script), append([]string{"original"}, args...)...)
}

// keep starts the script that keeps a limit, with the arguments that startLimit passes.
func (c cgroups) keep(kind, script, first, second string) *exec.Cmd {
	keeper := exec.CommandContext(c.t.Context(), "sh", "-c", c.local(script+keepLimit), "sh",
		"original", first, second, "sidecar", "300", kind+"-of-"+c.pod)
	NewWithT(c.t).Expect(keeper.Start()).To(Succeed())
	return keeper
}
