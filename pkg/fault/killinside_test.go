package fault

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
)

// inContainer fakes a container on a node without Chaos Mesh, whose vault processes have the given IDs. Killing one of
// them terminates the container.
func inContainer(t *testing.T, processes string) *Env {
	t.Helper()
	pod := &corev1.Pod{
		ObjectMeta: labelled("vault-0", nil), Spec: corev1.PodSpec{NodeName: "n"},
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{
			Name: "vault", ContainerID: "containerd://old", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
		}}},
	}
	client := fake.NewClientset(pod)
	return &Env{Client: client, Namespace: "vault", Container: "vault", commands: func(ctx context.Context, c kube.Command) (string, error) {
		if slices.Contains(c.Args, vaultProcesses) {
			return processes, nil
		}
		dead := pod.DeepCopy()
		dead.Status.ContainerStatuses[0] = corev1.ContainerStatus{
			Name: "vault", ContainerID: "containerd://new", State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
			LastTerminationState: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
				ContainerID: "containerd://old", ExitCode: sigkillExit, FinishedAt: metav1.NewTime(time.Now().Add(time.Second)),
			}},
		}
		if _, err := client.CoreV1().Pods("vault").UpdateStatus(ctx, dead, metav1.UpdateOptions{}); err != nil {
			return "", err
		}
		return "", errors.New("command terminated with exit code 137")
	}}
}

// SIGKILL must also work in a cluster that lacks or forbids Chaos Mesh.
func TestAProcessIsKilledWithoutChaosMesh(t *testing.T) {
	hit, err := (&ProcessKill{Env: inContainer(t, "8\n"), Pod: "vault-0"}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if w, err := hit.Witness(t.Context()); err != nil || !strings.Contains(w.Evidence, "exit code 137 of container old") {
		t.Errorf("witness %q (%v)", w.Evidence, err)
	}
	if err := hit.Recover(t.Context()); err != nil {
		t.Error(err)
	}
	for want, processes := range map[string]string{"Vault is PID 1": "1\n", "no process named vault or bao": ""} {
		_, err := (&ProcessKill{Env: inContainer(t, processes), Pod: "vault-0"}).Inject(t.Context())
		if !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "install Chaos Mesh") {
			t.Errorf("processes %q: %v, want ErrUnavailable with %q", processes, err, want)
		}
	}
}

func TestFailedKillFromInsideHasNoWitness(t *testing.T) {
	synctest.Test(t, testFailedKillFromInsideHasNoWitness)
}

func testFailedKillFromInsideHasNoWitness(t *testing.T) {
	env := inContainer(t, "8\n")
	env.commands = func(_ context.Context, c kube.Command) (string, error) {
		if slices.Contains(c.Args, vaultProcesses) {
			return "8\n", nil
		}
		return "", errors.New("forbidden")
	}
	hit, err := (&ProcessKill{Env: env, Pod: "vault-0"}).Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*pollEvery)
	defer cancel()
	if _, err := hit.Witness(ctx); !errors.Is(err, ErrNoWitness) {
		t.Errorf("%v, want ErrNoWitness", err)
	}
}

func TestVaultProcesses(t *testing.T) {
	sleep := testprogram.System(t, "sleep")
	started := map[string]string{}
	for _, name := range []string{"vault", "bao", "other"} {
		program := filepath.Join(t.TempDir(), name)
		if err := os.Symlink(sleep, program); err != nil {
			t.Fatal(err)
		}
		command := &exec.Cmd{Path: program, Args: []string{"sleep", "60"}}
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = command.Process.Kill()
			_ = command.Wait()
		})
		started[name] = strconv.Itoa(command.Process.Pid)
	}
	eventually(t, "the processes called vault and bao are found, and no other", func() bool {
		found := strings.Fields(shell(t, vaultProcesses))
		return slices.Contains(found, started["vault"]) && slices.Contains(found, started["bao"]) && !slices.Contains(found, started["other"])
	})
}
