package fault

import (
	"errors"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// processesGiven replaces processesOf. It uses one process ID as both the container ID and the pod.
const processesGiven = `
processes() { echo "$1"; }
mates() { echo "$pod"; }
pod=$1
`

// shell runs a script that faults run on nodes.
func shell(t *testing.T, script string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "sh", append([]string{"-c", script, "sh"}, args...)...)
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("the script ended with %v", err)
	}
	return strings.TrimSpace(string(out))
}

// sleeper starts a process for the scripts to act on and returns its ID.
func sleeper(t *testing.T) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "sleep", "60")
	if err := command.Start(); err != nil {
		t.Skipf("no process to do things to: %v", err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait()
	})
	return strconv.Itoa(command.Process.Pid)
}

func TestMainProcessIsTheOldest(t *testing.T) {
	const script = processesGiven + mainProcessOf + `echo "$main"`
	const exited = "4194304" // above the highest process ID
	oldest, younger := strconv.Itoa(os.Getpid()), sleeper(t)
	for _, listed := range []string{exited + " " + younger + " " + oldest, oldest + " " + younger} {
		got := shell(t, script, listed)
		if got != oldest {
			t.Errorf("the main process among %s is %q, want %q", listed, got, oldest)
		}
	}
	got := shell(t, "("+script+") 2>&1; echo $?", exited)
	if got != "no process of the container is on this node\n3" {
		t.Errorf("without a process, the script ends with %q, want the reason and exit code 3", got)
	}
}

func stat(t *testing.T, pid string) string {
	t.Helper()
	raw, err := os.ReadFile("/proc/" + pid + "/stat")
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	if !testutil.Within(10*time.Second, holds) {
		t.Fatalf("%s: not within 10 s", what)
	}
}

func TestPlaceNeedsAContainerAndADaemonThatSeesIt(t *testing.T) {
	pod := func(state corev1.ContainerState) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: labelled("vault-0", nil), Spec: corev1.PodSpec{NodeName: "n"},
			Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", ContainerID: "containerd://abc", State: state}}},
		}
	}
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	seeing := daemonAt("n")
	seeing.Spec.HostPID = true
	for name, c := range map[string]struct {
		pod    *corev1.Pod
		daemon *corev1.Pod
		want   string
	}{
		"all is there":   {pod(running), seeing, ""},
		"not running":    {pod(corev1.ContainerState{}), seeing, "container vault of pod vault-0 is not running"},
		"a blind daemon": {pod(running), daemonAt("n"), "cannot see the node's processes"},
		"no daemon":      {pod(running), &corev1.Pod{ObjectMeta: labelled("other", nil)}, "no ready pod labeled"},
	} {
		env := &Env{Client: fake.NewClientset(c.pod, c.daemon), Namespace: "vault", Container: "vault"}
		where, err := env.findContainer(t.Context(), "vault-0")
		if c.want == "" && (err != nil || where.id != "abc") {
			t.Errorf("%s: container %q (%v)", name, where.id, err)
		}
		if c.want != "" && (!errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want ErrUnavailable with %q", name, err, c.want)
		}
	}
}

// The process may be gone by the time a dead run's journal is read.
func TestNodeActionOnADeletedPodNeedsNoUndo(t *testing.T) {
	r := &recovery{client: fake.NewClientset()}
	undone, err := undoByScript(continueScript, endsWithProcess)(t.Context(), r, Ref{Kind: kindStoppedProcess, Namespace: "vault", Name: "vault-0/vault"})
	if undone || err != nil {
		t.Errorf("undone %v (%v)", undone, err)
	}
	if _, err := undoByScript(continueScript, endsWithProcess)(t.Context(), r, Ref{Kind: kindStoppedProcess, Namespace: "vault", Name: "vault-0"}); err == nil {
		t.Error("an entry without a container was accepted")
	}
}

// exited also accepts a zombie, because the init process of a container may never reap it.
func exited(pid string) bool {
	raw, err := os.ReadFile("/proc/" + pid + "/stat")
	return err != nil || strings.Contains(string(raw), ") Z ")
}

func TestDelayedScriptRuns(t *testing.T) {
	file := t.TempDir() + "/ran"
	group := shell(t, detachScript, "1", `: > "$1"`, "sh", file)
	eventually(t, "the end of the timer", func() bool { return exited(group) })
	if _, err := os.Stat(file); err != nil {
		t.Errorf("the script did not run: %v", err)
	}
	shell(t, cancelScript, group) // canceling a finished timer is not an error
}

// A timer that is still starting is missed only now and then, so the test cancels many.
func TestDelayedScriptIsCanceledRightAfterItsStart(t *testing.T) {
	file := t.TempDir() + "/ran"
	for range 100 {
		group := shell(t, detachScript, "120", `: > "$1"`, "sh", file)
		shell(t, cancelScript, group)
		eventually(t, "the end of the canceled timer", func() bool { return exited(group) })
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("a canceled script ran")
	}
}

// Processes are found by their cgroup, and those of other containers are excluded.
func TestProcessesByTheirCgroup(t *testing.T) {
	pid := sleeper(t)
	raw, err := os.ReadFile("/proc/" + pid + "/cgroup")
	if err != nil {
		t.Skipf("no cgroups here: %v", err)
	}
	all, _, _ := strings.Cut(string(raw), "\n")
	all = all[strings.LastIndex(all, ":")+1:]
	// The scripts take basic and extended regular expressions, and systemd's scopes have names such as a\x2db.
	all = regexp.MustCompile(`[^\w/-]`).ReplaceAllString(all, ".")
	has := func(output string) bool { return slices.Contains(strings.Fields(output), pid) }
	if !has(shell(t, processesOf+`processes "$1"`, "some-pod", all)) {
		t.Errorf("process %s is not found by its cgroup %s", pid, all)
	}
	if has(shell(t, processesOf+`processes "$1"`, "some-pod", "no-such-container")) {
		t.Error("a process is found in a container that is not there")
	}
	if !has(shell(t, processesOf+`mates "$1"`, all, "no-such-container")) || has(shell(t, processesOf+`mates "$1"`, all, all)) {
		t.Error("mates does not exclude exactly the matching containers")
	}
}

func TestLackScriptListsMissingPrograms(t *testing.T) {
	if got := shell(t, missingToolsScript, "sh", "no-such-program", "ls"); got != "no-such-program" {
		t.Errorf("lacks %q, want only no-such-program", got)
	}
}
