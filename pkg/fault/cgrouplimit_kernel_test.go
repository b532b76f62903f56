package fault

import (
	"context"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// Kernels differ in the limits that they accept and in how they count, so this test uses the machine's own cgroups, of
// either version.
func TestLimitsOnThisKernel(t *testing.T) {
	testprogram.Integration(t)
	if os.Geteuid() != 0 {
		t.Skip("only root can create cgroups")
	}
	const write = `while :; do dd if=/dev/zero of="$0/data" bs=4096 count=1 conv=notrunc,fsync 2>/dev/null; done`
	for name, writes := range map[string]int{"stalled disk": 1, "slow disk": 10} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			disk := strings.Fields(shell(t, `df -P "$1" | tail -n 1`, dir))
			if !strings.HasPrefix(disk[0], "/dev/") {
				t.Skipf("%s is not on a disk: set TMPDIR", dir)
			}
			env := localContainer(t, "blkio", "io", write, dir)
			f := &SlowDisk{Env: env, Pod: "vault-0", Folder: disk[len(disk)-1], Writes: writes, Duration: 2 * time.Minute}
			witnessAndUndo(t, f)
		})
	}
	t.Run("starved CPU", func(t *testing.T) {
		env := localContainer(t, "cpu", "cpu", "while :; do :; done")
		witnessAndUndo(t, &StarvedCPU{Env: env, Pod: "vault-0", Duration: 2 * time.Minute})
	})
}

func witnessAndUndo(t *testing.T, f Fault) {
	g := NewWithT(t)
	injected, err := f.Inject(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	witness, err := AwaitWitness(t.Context(), injected)
	g.Expect(injected.Recover(t.Context())).To(Succeed())
	g.Expect(err).NotTo(HaveOccurred())
	t.Log(witness.Evidence)

	again, err := f.Inject(t.Context())
	g.Expect(err).NotTo(HaveOccurred(), "a limit that was not undone refuses the fault")
	g.Expect(again.Recover(t.Context())).To(Succeed())
}

// localContainer runs a script in a cgroup that is named like a container's, and returns an Env whose node is this
// machine. v1 and v2 are the names of the controller.
func localContainer(t *testing.T, v1, v2, script string, args ...string) *Env {
	g, uid, id := NewWithT(t), rand.Text(), rand.Text()
	root := "/sys/fs/cgroup"
	_, err := os.Stat(filepath.Join(root, "cgroup.controllers"))
	unified := err == nil
	if !unified {
		root = filepath.Join(root, v1)
	}
	group := filepath.Join(root, "pod"+uid, id)
	g.Expect(os.MkdirAll(group, 0o755)).To(Succeed())
	if unified {
		for _, parent := range []string{root, filepath.Dir(group)} {
			g.Expect(os.WriteFile(filepath.Join(parent, "cgroup.subtree_control"), []byte("+"+v2), 0)).To(Succeed())
		}
	}
	process := exec.Command("sh", append([]string{"-c", script}, args...)...)
	process.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	g.Expect(process.Start()).To(Succeed())
	t.Cleanup(func() {
		g.Expect(syscall.Kill(-process.Process.Pid, syscall.SIGKILL)).To(Succeed())
		_ = process.Wait() // reports the signal
		g.Eventually(os.Remove, "1m").WithArguments(group).Should(Succeed())
		g.Expect(os.Remove(filepath.Dir(group))).To(Succeed())
	})
	g.Expect(os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(strconv.Itoa(process.Process.Pid)), 0)).To(Succeed())

	env, pod := aCluster(t, nil), runningVault("vault-0")
	pod.UID, pod.Status.ContainerStatuses[0].ContainerID = types.UID(uid), "containerd://"+id
	_, err = env.Client.CoreV1().Pods(pod.Namespace).Update(t.Context(), pod, metav1.UpdateOptions{})
	g.Expect(err).NotTo(HaveOccurred())
	env.commands = func(ctx context.Context, c kube.Command) (string, error) {
		command := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...)
		command.Stderr = t.Output()
		output, err := command.Output()
		return string(output), err
	}
	return env
}
