package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const (
	// momentTimeout bounds the wait before the second fault. It allows for a graceful pod termination, and for
	// scheduling and starting the replacement.
	momentTimeout = 2 * time.Minute
	// momentEvery is the polling interval. Unsealing may take only a second.
	momentEvery = 50 * time.Millisecond
)

// Overlap injects a second fault while the first is in effect. It behaves as one fault: it has a witness when both
// have one, and it undoes both in reverse order.
type Overlap struct {
	// Name is the kind of the combined fault, such as partition-in-failover.
	Name          string
	First, Second fault.Fault
	// Moment waits for the time to inject the second fault, after the first was requested. Nil means immediately.
	Moment func(ctx context.Context, first fault.Injected) error
}

// Kind returns Name.
func (o *Overlap) Kind() string { return o.Name }

// Target names both faults and their targets.
func (o *Overlap) Target() string {
	return fmt.Sprintf("%s (%s), then %s (%s)", o.First.Target(), o.First.Kind(), o.Second.Target(), o.Second.Kind())
}

// Obstacles returns those of both faults.
func (o *Overlap) Obstacles() fault.Obstacle {
	return fault.ObstaclesOf(o.First) | fault.ObstaclesOf(o.Second)
}

// Unwrap returns both faults, whose declarations determine what the overlap terminates. See fault.Terminator.
func (o *Overlap) Unwrap() []fault.Fault { return []fault.Fault{o.First, o.Second} }

// Inject injects the first fault, waits for Moment and injects the second. If either step fails, it undoes the first.
func (o *Overlap) Inject(ctx context.Context) (fault.Injected, error) {
	first, err := o.First.Inject(ctx)
	if err != nil {
		return nil, err
	}
	second, err := o.second(ctx, first)
	if err != nil {
		return nil, errors.Join(err, first.Recover(context.WithoutCancel(ctx)))
	}
	return &overlapping{fault: o, first: first, second: second}, nil
}

func (o *Overlap) second(ctx context.Context, first fault.Injected) (fault.Injected, error) {
	if o.Moment != nil {
		waiting, cancel := context.WithTimeout(ctx, momentTimeout)
		defer cancel()
		if err := o.Moment(waiting, first); err != nil {
			return nil, fmt.Errorf("waiting for the time to inject %s of %s: %w", o.Second.Kind(), o.Second.Target(), err)
		}
	}
	second, err := o.Second.Inject(ctx)
	if errors.Is(err, fault.ErrUnavailable) { // ErrUnavailable would wrongly claim that nothing was changed
		return nil, fmt.Errorf("after %s of %s, cannot inject %s: %s", o.First.Kind(), o.First.Target(), o.Second.Kind(), err.Error())
	}
	return second, err
}

type overlapping struct {
	fault         *Overlap
	first, second fault.Injected
}

// Patience returns the sum of both faults' witness timeouts.
func (o *overlapping) Patience() time.Duration {
	var sum time.Duration
	for _, one := range []fault.Injected{o.first, o.second} {
		if p, ok := one.(fault.SlowWitness); ok {
			sum += p.Patience()
		}
	}
	return sum
}

// Witness waits for the proof of both.
func (o *overlapping) Witness(ctx context.Context) (fault.Witness, error) {
	first, err := o.first.Witness(ctx)
	if err != nil {
		return fault.Witness{}, fmt.Errorf("%s of %s: %w", o.fault.First.Kind(), o.fault.First.Target(), err)
	}
	second, err := o.second.Witness(ctx)
	if err != nil {
		return fault.Witness{}, fmt.Errorf("%s of %s: %w", o.fault.Second.Kind(), o.fault.Second.Target(), err)
	}
	return fault.Witness{Evidence: first.Evidence + "; then " + second.Evidence, At: timeline.Later(first.At, second.At)}, nil
}

// Recover undoes both faults, even if one of them fails.
func (o *overlapping) Recover(ctx context.Context) error {
	return errors.Join(o.second.Recover(ctx), o.first.Recover(ctx))
}

// Hit waits for the witness of the first fault.
func Hit(ctx context.Context, first fault.Injected) error {
	_, err := first.Witness(ctx)
	return err
}

// Unsealing returns a Moment that waits until the replacement of the pod with the UID old runs Vault but is not Ready.
// During that time Vault starts, joins the cluster and is unsealed.
func Unsealing(env *fault.Env, pod string, old types.UID) func(context.Context, fault.Injected) error {
	return func(ctx context.Context, _ fault.Injected) error {
		retry := kube.Retry{Interval: momentEvery, Pending: "its state was not read"}
		err := retry.Do(ctx, func(ctx context.Context) error {
			now, err := env.Client.CoreV1().Pods(env.Namespace).Get(ctx, pod, metav1.GetOptions{})
			if err != nil {
				return err // the pod may not exist yet
			}
			if yes, state := unsealing(now, old, env.Container); !yes {
				return errors.New(state)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("pod %s was not observed while unsealing: %s", pod, err.Error())
		}
		return nil
	}
}

// unsealing reports whether pod replaces the one with the UID old, and is running but not Ready.
func unsealing(pod *corev1.Pod, old types.UID, container string) (yes bool, state string) {
	if pod.UID == old {
		return false, "it has not been replaced yet"
	}
	if kube.HasCondition(pod, corev1.PodReady) {
		return false, "it is already Ready"
	}
	if status, _ := kube.ContainerStatus(pod, container); status.State.Running != nil {
		return true, "its container is running"
	}
	return false, "its container is not running yet"
}
