package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// crashLoopRestarts is how many restarts count as a crash loop.
const crashLoopRestarts = 2

// backOff is the waiting reason of a container whose restart the kubelet is delaying.
const backOff = "CrashLoopBackOff"

// CrashLoop sends SIGKILL to the Vault process of a pod, and to each restarted process as soon as it runs,
// for Duration. The first restarted process is killed even if it starts later, because one kill is no loop.
type CrashLoop struct {
	Env *Env
	Pod string
	// Duration is how long restarted processes are killed.
	Duration time.Duration
}

// Kind returns "crash-loop".
func (f *CrashLoop) Kind() string { return "crash-loop" }

// Target returns the pod name.
func (f *CrashLoop) Target() string { return f.Pod }

func (f *CrashLoop) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }
func (*CrashLoop) Obstacles() Obstacle            { return StaleLabel | NoUnseal }

// Inject kills the running container and keeps killing its replacements in the background. This process
// creates one PodChaos per kill, so the fault ends at the latest when this process exits.
func (f *CrashLoop) Inject(ctx context.Context) (Injected, error) {
	before, err := f.Env.killable(ctx, f.Pod, f.Env.Container)
	if err != nil {
		return nil, err
	}
	c := &crashing{fault: f, before: before, loopDone: make(chan struct{})}
	if err := c.kill(ctx); err != nil {
		return nil, err
	}
	background, stop := context.WithTimeout(context.WithoutCancel(ctx), c.Patience())
	c.stop = stop
	go c.loop(background, time.Now().Add(f.Duration))
	return c, nil
}

type crashing struct {
	fault    *CrashLoop
	before   corev1.ContainerStatus
	stop     context.CancelFunc
	loopDone chan struct{} // closed when the kill loop has stopped

	mu      sync.Mutex
	kills   []*chaosObject
	problem error // the error of the last kill request
}

// loop kills each new container once, until end.
func (c *crashing) loop(ctx context.Context, end time.Time) {
	defer close(c.loopDone)
	killed := map[string]bool{c.before.ContainerID: true}
	_ = wait.PollUntilContextCancel(ctx, pollEvery, true, func(ctx context.Context) (bool, error) {
		if len(killed) >= crashLoopRestarts && time.Now().After(end) {
			return true, nil
		}
		status, err := c.fault.Env.vaultStatus(ctx, c.fault.Pod)
		if err != nil || status.State.Running == nil || killed[status.ContainerID] {
			return false, nil
		}
		err = c.kill(ctx)
		if err == nil {
			killed[status.ContainerID] = true
		}
		c.mu.Lock()
		c.problem = err
		c.mu.Unlock()
		return false, nil
	})
}

// kill requests one SIGKILL.
func (c *crashing) kill(ctx context.Context) error {
	env := c.fault.Env
	object, err := env.create(ctx, env.sigkill("crash", c.fault.Pod, env.Container))
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kills = append(c.kills, object)
	return nil
}

// vaultStatus returns the status of Vault's container in a pod.
func (e *Env) vaultStatus(ctx context.Context, name string) (corev1.ContainerStatus, error) {
	pod, err := e.Client.CoreV1().Pods(e.Namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return corev1.ContainerStatus{}, fmt.Errorf("reading pod %s/%s: %w", e.Namespace, name, err)
	}
	status, ok := kube.ContainerStatus(pod, e.Container)
	if !ok {
		return status, fmt.Errorf("pod %s has no container %s", name, e.Container)
	}
	return status, nil
}

// Witness waits until the kubelet has recorded a crash loop by SIGKILL.
func (c *crashing) Witness(ctx context.Context) (Witness, error) {
	return witnessPoll{diagnostics: c.diagnostics}.await(ctx, func(ctx context.Context) (string, bool, error) {
		status, err := c.fault.Env.vaultStatus(ctx, c.fault.Pod)
		evidence, looping := crashLooped(c.before, status)
		return evidence, looping, err
	})
}

func (c *crashing) diagnostics(ctx context.Context) (suffix string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.problem != nil {
		suffix = "; " + c.problem.Error()
	}
	return suffix + c.kills[len(c.kills)-1].diagnostics(ctx)
}

// crashLooped reports whether SIGKILL has restarted the container often enough since before, or has put it in
// CrashLoopBackOff.
func crashLooped(before, now corev1.ContainerStatus) (evidence string, ok bool) {
	ended := cmp.Or(now.State.Terminated, now.LastTerminationState.Terminated)
	restarts := now.RestartCount - before.RestartCount
	waiting := now.State.Waiting != nil && now.State.Waiting.Reason == backOff
	switch {
	case ended == nil:
		return fmt.Sprintf("container %s has not exited", shortID(before.ContainerID)), false
	case ended.ExitCode != sigkillExit:
		return fmt.Sprintf("container %s exited with code %d, not %d", shortID(ended.ContainerID), ended.ExitCode, sigkillExit), false
	case waiting:
		return fmt.Sprintf("the kubelet reports %s after %d restarts, the last container ended with exit code %d",
			backOff, restarts, ended.ExitCode), true
	}
	evidence = fmt.Sprintf("the kubelet reports %d restarts since the injection, the last after exit code %d", restarts, ended.ExitCode)
	return evidence, restarts >= crashLoopRestarts
}

// Patience covers the fault's duration, because the kubelet may delay the next restart for that long.
func (c *crashing) Patience() time.Duration { return c.fault.Duration + 20*time.Second }

// Recover stops the kill loop and deletes its PodChaos objects. The kubelet restarts the container after its backoff.
func (c *crashing) Recover(ctx context.Context) error {
	c.stop()
	select {
	case <-c.loopDone:
	case <-ctx.Done():
		return fmt.Errorf("waiting for the kills of pod %s to stop: %w", c.fault.Pod, ctx.Err())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, k := range c.kills {
		errs = append(errs, k.Recover(ctx))
	}
	return errors.Join(errs...)
}
