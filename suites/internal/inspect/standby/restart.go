package standby

import (
	"context"
	"errors"
	"fmt"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/trial"
)

const (
	// BackWithin is how long a restarted standby may take to recover. Moving a cloud disk to another node takes
	// minutes, and a large data store is read in full. It is not an outage budget.
	BackWithin = 5 * time.Minute
	// pollInterval is the time between polls, each of which queries every pod.
	pollInterval = 500 * time.Millisecond
)

// Restart deletes a standby gracefully, and waits until Vault is healthy and the standby is connected to the active pod.
func Restart(ctx context.Context, r *conformance.Case, pod corev1.Pod) error {
	defer trial.Disturb(r, "standby "+pod.Name+" is restarted")()
	defer r.Guard.Recovering()()
	if err := Replace(ctx, r, pod.Name, nil); err != nil {
		return err
	}
	k := sealTimer{Pod: pod.Name}
	if err := back(ctx, r, &k, BackWithin, BackWithin); err != nil {
		return fmt.Errorf("after a graceful restart, %w; the next restart of this pod or its node would have caused an outage, so no other pod is restarted", err)
	}
	return nil
}

// Replace deletes a pod gracefully and waits until it is gone. If meanwhile is not nil, it is called as soon as the
// pod starts terminating.
func Replace(ctx context.Context, r *conformance.Case, pod string, meanwhile func() error) error {
	return trial.Apply(ctx, r, deletion{&fault.PodDelete{Env: r.Faults, Pod: pod}, meanwhile})
}

// deletion adds a step to the deletion of a pod, which needs no undo if that step fails.
type deletion struct {
	*fault.PodDelete
	meanwhile func() error
}

func (d deletion) Unwrap() fault.Fault { return d.PodDelete }

func (d deletion) Inject(ctx context.Context) (fault.Injected, error) {
	deleted, err := d.PodDelete.Inject(ctx)
	if err == nil && d.meanwhile != nil {
		err = d.meanwhile()
	}
	return deleted, err
}

// Back waits until Vault is healthy and every standby is connected to the active pod. Its error explains why the
// restarted pod has not recovered.
func Back(ctx context.Context, r *conformance.Case, pod string, within time.Duration) error {
	return back(ctx, r, &sealTimer{Pod: pod}, within, within)
}

// Damage returns an error if the states of the pods, or anything else, show a harm that waiting does not undo.
type Damage func(context.Context, []target.PodState) error

// BackUnless is like Back, but stops at the first error of damage, which may be nil, and returns that separately.
func BackUnless(ctx context.Context, r *conformance.Case, pod string, within time.Duration, damage Damage) (damaged, err error) {
	k := &sealTimer{Pod: pod}
	if damage == nil {
		return nil, back(ctx, r, k, within, within)
	}
	k.damage = func(ctx context.Context, states []target.PodState) error {
		damaged = damage(ctx, states)
		return damaged
	}
	err = back(ctx, r, k, within, within)
	return damaged, err
}

// back implements Back, and measures how long the pod stays sealed. It returns ErrLeft once that exceeds left.
func back(ctx context.Context, r *conformance.Case, k *sealTimer, within, left time.Duration) error {
	t, began := r.Target, time.Now()
	var progress target.HealthWait
	err := await(ctx, r, within, pollInterval, func(ctx context.Context) error {
		states, err := t.State(ctx)
		if err != nil {
			return err
		}
		k.observe(time.Now(), states)
		if k.damage != nil && k.damage(ctx, states) != nil {
			return nil // BackUnless returns it
		}
		missing := t.Healthy(states)
		progress.Observe(missing)
		if missing == nil {
			return Connected(ctx, t, states)
		}
		pod, err := t.Client.CoreV1().Pods(t.Namespace).Get(ctx, k.Pod, metav1.GetOptions{})
		if err == nil && crashLoops(pod, k.restarts) { // the pod may not exist yet
			return errCrashLoop
		}
		if !k.since.IsZero() && k.For > left {
			return ErrLeft
		}
		return missing
	})
	if err == nil {
		return nil
	}
	return notRecoveredError(k.Pod, time.Since(began), err, explain(ctx, t, k.Pod, trial.RepeatedExit(r, k.Pod)))
}

// notRecoveredError describes a standby that has not recovered, with the diagnosis if there is one.
func notRecoveredError(pod string, after time.Duration, missing error, why string) error {
	if why != "" {
		why = " (" + why + ")"
	}
	return fmt.Errorf("standby %s has not recovered after %s: %w%s", pod, after.Round(time.Second), missing, why)
}

// errCrashLoop ends the wait for a pod.
var errCrashLoop = errors.New("the pod fails to start")

// await polls until observe succeeds or fails permanently. On timeout, it returns the last error of observe.
func await(ctx context.Context, r *conformance.Case, within, every time.Duration, observe func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	missing := errors.New("timed out before the pod's state was read")
	obstacle := func(ctx context.Context) error {
		if err := observe(ctx); err == nil || ctx.Err() == nil { // a context error would hide the reason
			missing = err
		}
		return missing
	}
	return r.Intercept(ctx, func(g Gomega) { g.Eventually(obstacle).Within(within).WithPolling(every).Should(beResolved()) })
}

// beResolved succeeds once nothing prevents the recovery. Waiting resolves neither a crash loop nor ErrLeft.
func beResolved() OmegaMatcher {
	return conformance.Matcher(func(obstacle error) error {
		if errors.Is(obstacle, errCrashLoop) || errors.Is(obstacle, ErrLeft) {
			return conformance.Violation(obstacle)
		}
		return obstacle
	})
}

// sealTimer measures how long a restarted standby reports that it is sealed.
type sealTimer struct {
	Pod   string
	For   time.Duration
	since time.Time // zero while the pod is not known to be sealed
	// restarts holds the earlier restart counts of the containers, if the pod was not replaced.
	restarts map[string]int32
	// damage, if set, ends the wait for the pod.
	damage Damage
}

// observe updates the timer from the pod states. A pod that does not respond keeps its previous state.
func (k *sealTimer) observe(at time.Time, states []target.PodState) {
	for _, s := range states {
		if s.Pod.Name != k.Pod || s.Err != nil || !s.Initialized {
			continue
		}
		if s.Sealed && k.since.IsZero() {
			k.since = at
		}
		if !k.since.IsZero() {
			k.For = max(k.For, at.Sub(k.since))
		}
		if !s.Sealed {
			k.since = time.Time{}
		}
	}
}
