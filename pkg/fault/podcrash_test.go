package fault

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func execForbidden(context.Context, kube.Command) (string, error) {
	return "", errors.New("pods/exec is forbidden")
}

// replacingCluster fakes a kubelet and a controller that replaces deleted pods. It records what happens to the pods.
type replacingCluster struct {
	env    *Env
	client *fake.Clientset
	// vaultPID is Vault's process ID in its container, and afterKill the output of killScript.
	vaultPID, afterKill string

	mu    sync.Mutex
	steps []string
}

func vaultOwnedBy(name, kind string) *corev1.Pod {
	pod := ownedPod(name, kind)
	pod.Status = runningVault(name).Status
	pod.Status.Phase = corev1.PodRunning
	return pod
}

func newReplacingCluster(t *testing.T, pods ...runtime.Object) *replacingCluster {
	daemon := daemonAt("n")
	daemon.Namespace, daemon.Spec.HostPID, daemon.Spec.Containers = "chaos-mesh", true, []corev1.Container{{Name: "daemon"}}
	c := &replacingCluster{client: evictingCluster(t, 0, append(pods, nodeN(), daemon)...), vaultPID: "7", afterKill: processesEnded}
	c.env = &Env{Client: c.client, Namespace: "vault", Container: "vault", RunID: "r", commands: c.exec}
	update := func(name string, change func(*corev1.Pod)) {
		resource := corev1.SchemeGroupVersion.WithResource("pods")
		pod, err := c.client.Tracker().Get(resource, "vault", name)
		if err == nil {
			change(pod.(*corev1.Pod))
			err = c.client.Tracker().Update(resource, pod, "vault")
		}
		if err != nil {
			t.Error(err)
		}
	}
	c.client.PrependReactor("delete", "pods", func(a k8stesting.Action) (bool, runtime.Object, error) {
		deletion, step := a.(k8stesting.DeleteActionImpl), "delete"
		if grace := deletion.DeleteOptions.GracePeriodSeconds; grace != nil {
			step = fmt.Sprintf("delete(%d)", *grace)
		}
		c.record(step)
		update(deletion.Name, func(p *corev1.Pod) { p.UID, p.Status.Phase = p.UID+"-new", corev1.PodRunning })
		return true, nil, nil
	})
	c.client.PrependReactor("patch", "pods", func(a k8stesting.Action) (bool, runtime.Object, error) {
		if patch := a.(k8stesting.PatchActionImpl); len(patch.PatchOptions.DryRun) == 0 {
			c.record("deadline")
			time.AfterFunc(5*time.Second, func() {
				c.record("exited")
				update(patch.Name, func(p *corev1.Pod) { p.Status.Phase = corev1.PodFailed })
			})
		}
		return true, &corev1.Pod{}, nil
	})
	return c
}

func (c *replacingCluster) exec(_ context.Context, command kube.Command) (string, error) {
	switch strings.TrimPrefix(command.Args[2], processesOf) {
	case vaultProcesses:
		return c.vaultPID, nil
	case freezeScript, freezeInsideScript:
		c.record("freeze")
		return "4711", nil
	}
	c.record("kill")
	return c.afterKill, nil
}

func (c *replacingCluster) record(step string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.steps = append(c.steps, step)
}

func (c *replacingCluster) recorded() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.steps)
}

func (c *replacingCluster) forbid(verb string) {
	c.client.PrependReactor(verb, "pods", func(k8stesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(corev1.Resource("pods"), "vault-0", errors.New("no permission"))
	})
}

// expect injects a fault, and checks its steps and its witness.
func (c *replacingCluster) expect(t *testing.T, f Fault, steps, evidence string) {
	t.Helper()
	injected, err := f.Inject(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if w, err := AwaitWitness(t.Context(), injected); err != nil || !strings.Contains(w.Evidence, evidence) {
		t.Errorf("the witness is %q (%v), want %q", w.Evidence, err, evidence)
	}
	if err := injected.Recover(t.Context()); err != nil {
		t.Error(err)
	}
	if got := strings.Join(c.recorded(), " "); got != steps {
		t.Errorf("the steps are %q, want %q", got, steps)
	}
}

func TestCrashAndItsFallbacks(t *testing.T) {
	onNode := func(*replacingCluster) {}
	inside := func(c *replacingCluster) { c.env.WithoutChaosMesh = true }
	firstProcess := func(c *replacingCluster) { c.env.WithoutChaosMesh, c.vaultPID = true, "1" }
	noExec := func(c *replacingCluster) { c.env.commands = execForbidden }
	for name, c := range map[string]struct {
		access          func(*replacingCluster)
		owner           string
		noLock          bool
		steps, evidence string
	}{
		"on the node":                  {onNode, "StatefulSet", false, "freeze delete(0) kill", "no longer lists the processes of pod vault-0 (4711)"},
		"on the node, no lock":         {onNode, "ReplicaSet", true, "freeze delete(1) kill", "killed with SIGKILL"},
		"inside":                       {inside, "StatefulSet", false, "freeze delete(1) kill", "the kubelet confirmed"},
		"inside, Deployment, no lock":  {inside, "ReplicaSet", true, "freeze delete(1)", "the kubelet confirmed"},
		"PID 1":                        {firstProcess, "StatefulSet", false, "delete(0)", "not a crash: vault-0 was force-deleted"},
		"no exec":                      {noExec, "StatefulSet", false, "delete(0)", "pods/exec is forbidden"},
		"no exec, no lock":             {noExec, "StatefulSet", true, "delete(1)", "not a crash: vault-0 was deleted with a grace period of 1s"},
		"no exec, Deployment, no lock": {noExec, "ReplicaSet", true, "deadline exited delete(0)", "not a crash: vault-0 was stopped"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster, fallback := newReplacingCluster(t, vaultOwnedBy("vault-0", c.owner)), ""
				cluster.env.NoStorageLock = c.noLock
				c.access(cluster)
				f := &AllPodsDelete{Env: cluster.env, Pods: []string{"vault-0"}, OnFallback: func(s string) { fallback = s }}
				cluster.expect(t, f, c.steps, c.evidence)
				if strings.HasPrefix(c.steps, "freeze") != (fallback == "") {
					t.Errorf("the reported fallback is %q", fallback)
				}
			})
		})
	}
}

func TestCrashFreezesAllPodsBeforeItDeletesOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newReplacingCluster(t, vaultOwnedBy("vault-0", "StatefulSet"), vaultOwnedBy("vault-1", "StatefulSet"))
		c.env.WithoutChaosMesh = true
		c.env.commands = func(ctx context.Context, command kube.Command) (string, error) {
			if command.Pod == "vault-1" {
				time.Sleep(time.Second)
			}
			return c.exec(ctx, command)
		}
		_, err := (&AllPodsDelete{Env: c.env, Pods: []string{"vault-0", "vault-1"}}).Inject(t.Context())
		if got := strings.Join(c.recorded(), " "); err != nil || !strings.HasPrefix(got, "freeze freeze delete") {
			t.Errorf("the steps are %q (%v)", got, err)
		}
	})
}

func TestCrashHasNoWitnessWhileAnOldProcessExists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newReplacingCluster(t, vaultOwnedBy("vault-0", "StatefulSet"))
		c.afterKill = "process 4711 still exists"
		mustMiss(t, &AllPodsDelete{Env: c.env, Pods: []string{"vault-0"}}, time.Second)
	})
}

func TestFailedDeletionLeavesNoFrozenProcess(t *testing.T) {
	c := newReplacingCluster(t, vaultOwnedBy("vault-0", "StatefulSet"))
	c.forbid("delete")
	_, err := (&AllPodsDelete{Env: c.env, Pods: []string{"vault-0"}}).Inject(t.Context())
	if got := strings.Join(c.recorded(), " "); !apierrors.IsForbidden(err) || got != "freeze kill" {
		t.Errorf("the steps are %q (%v)", got, err)
	}
}

func TestCrashScriptsKillARealProcess(t *testing.T) {
	for name, crash := range map[string]func(t *testing.T, pid string){
		"freeze and kill": func(t *testing.T, pid string) {
			const noTimer = "sleep() { false; }"
			if got := shell(t, noTimer+processesGiven+freezeScript, pid, pid, "0"); got != pid {
				t.Errorf("froze %q, want %s", got, pid)
			}
			eventually(t, "the freeze", func() bool { _, stopped := allStopped(stat(t, pid)); return stopped })
			eventually(t, "the kill", func() bool { return shell(t, processesGiven+killScript, pid, pid) == processesEnded })
		},
		"expiry on the node": func(t *testing.T, pid string) { shell(t, processesGiven+freezeScript, pid, pid, "0") },
		"expiry inside":      func(t *testing.T, pid string) { shell(t, freezeInsideScript, pid, "0") },
	} {
		t.Run(name, func(t *testing.T) {
			process := exec.CommandContext(t.Context(), "sleep", "60")
			if err := process.Start(); err != nil {
				t.Fatal(err)
			}
			exit := make(chan error, 1)
			go func() { exit <- process.Wait() }()
			crash(t, strconv.Itoa(process.Process.Pid))
			eventually(t, "the exit", func() bool { return len(exit) > 0 })
			if err := <-exit; err == nil || err.Error() != "signal: killed" {
				t.Errorf("the process ended with %v, want SIGKILL", err)
			}
		})
	}
}
