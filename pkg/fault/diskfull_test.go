package fault

import (
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

func TestExistingFileSizeLimitIsRejected(t *testing.T) {
	const free = "17 Max file size             unlimited            unlimited            bytes     \n"
	for name, c := range map[string]struct{ limits, want string }{
		"none":             {free + strings.Replace(free, "17", "19", 1), ""},
		"one of two":       {free + strings.Replace(free, "unlimited", "1048576  ", 1), "is already 1048576: 17 Max file size"},
		"no process":       {"", "no process limits"},
		"something unread": {"17 Max file size\n", "is already unknown"},
	} {
		err := unlimited(c.limits)
		if (c.want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// The scripts must work on a real process without the privilege to set limits.
func TestFileLimitScriptsOnARealProcess(t *testing.T) {
	for _, tool := range []string{"prlimit", "setpriv"} {
		testprogram.System(t, tool)
	}
	pid := sleeper(t)
	soft := func() string {
		raw, err := os.ReadFile("/proc/" + pid + "/limits")
		if err != nil {
			t.Fatal(err)
		}
		return fileSize(string(raw))
	}
	if err := unlimited(shell(t, processesGiven+readLimitsScript, pid)); err != nil {
		t.Skipf("limited from the start: %v", err)
	}
	if got := shell(t, processesGiven+emptyScript, pid); got != "" {
		t.Errorf("made room for %q, which has it", got)
	}
	filler := shell(t, detachScript, "0", processesGiven+fillScript, "sh", pid, "no container", "60", fillMarker+pid)
	eventually(t, "the limit", func() bool { return soft() == "0" })
	if got := shell(t, processesGiven+emptyScript, pid); !strings.Contains(got, "which keeps the limit\nprocess "+pid) || soft() != "unlimited" {
		t.Errorf("made room for %q, which may now write %s bytes", got, soft())
	}
	eventually(t, "the end of fillScript", func() bool { return exited(filler) })
	if got := shell(t, processesGiven+emptyScript, pid); got != "" {
		t.Errorf("there is still %q to undo", got)
	}
}

func TestRefusal(t *testing.T) {
	const output = `{"@message":"failed to commit logs","error":"write /vault/data/raft/raft.db: file too large"}`
	if line, found := firstWriteError(strings.NewReader("starting\n" + output + "\n")); !found || line != output {
		t.Errorf("found %v (%s)", found, line)
	}
	if _, found := firstWriteError(strings.NewReader("panic: something else\n")); found {
		t.Error("a Vault that died of something else is a witness")
	}
}

// The sidecar must still be able to write.
func TestDiskFullExcludesOtherContainers(t *testing.T) {
	status := func(name, id string) corev1.ContainerStatus {
		return corev1.ContainerStatus{Name: name, ContainerID: id}
	}
	p := nodeContainer{env: &Env{Container: "vault"}, pod: &corev1.Pod{
		UID: "12-34",
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{
			status("bootstrap", "containerd://abc"), status("vault", "containerd://def"), status("starting", ""),
		}},
	}}
	if got := p.otherContainers(); got != "no container|abc" {
		t.Errorf("other containers %q, want only the sidecar", got)
	}
	if got := p.cgroup(); got != "12[-_]34" {
		t.Errorf("the pod's cgroup %q, want both ways to write it", got)
	}
}
