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

// Pair injects a second fault while the first is in effect. It behaves as one fault: it has a witness when both
// have one, and it undoes both in reverse order.
type Pair struct {
	// Name is the kind of the combined fault, such as partition-in-failover.
	Name          string
	First, Second fault.Fault
	// Moment waits for the time to inject the second fault, after the first was requested. Nil means immediately.
	Moment func(ctx context.Context, first fault.Injected) error
}

// Kind returns Name.
func (p *Pair) Kind() string { return p.Name }

// Target names both faults and their targets.
func (p *Pair) Target() string {
	return fmt.Sprintf("%s (%s), then %s (%s)", p.First.Target(), p.First.Kind(), p.Second.Target(), p.Second.Kind())
}

// Obstacles returns those of both faults.
func (p *Pair) Obstacles() fault.Obstacle {
	return fault.ObstaclesOf(p.First) | fault.ObstaclesOf(p.Second)
}

// Unwrap returns both faults, whose declarations determine what the pair terminates. See fault.Terminator.
func (p *Pair) Unwrap() []fault.Fault { return []fault.Fault{p.First, p.Second} }

// Inject injects the first fault, waits for Moment and injects the second. If either step fails, it undoes the first.
func (p *Pair) Inject(ctx context.Context) (fault.Injected, error) {
	first, err := p.First.Inject(ctx)
	if err != nil {
		return nil, err
	}
	second, err := p.second(ctx, first)
	if err != nil {
		return nil, errors.Join(err, first.Recover(context.WithoutCancel(ctx)))
	}
	return &injectedPair{fault: p, first: first, second: second}, nil
}

func (p *Pair) second(ctx context.Context, first fault.Injected) (fault.Injected, error) {
	if p.Moment != nil {
		waiting, cancel := context.WithTimeout(ctx, momentTimeout)
		defer cancel()
		if err := p.Moment(waiting, first); err != nil {
			return nil, fmt.Errorf("waiting for the time to inject %s of %s: %w", p.Second.Kind(), p.Second.Target(), err)
		}
	}
	second, err := p.Second.Inject(ctx)
	if errors.Is(err, fault.ErrUnavailable) { // ErrUnavailable would wrongly claim that nothing was changed
		return nil, fmt.Errorf("after %s of %s, cannot inject %s: %s", p.First.Kind(), p.First.Target(), p.Second.Kind(), err.Error())
	}
	return second, err
}

type injectedPair struct {
	fault         *Pair
	first, second fault.Injected
}

// Patience returns the sum of both faults' witness timeouts.
func (p *injectedPair) Patience() time.Duration {
	var sum time.Duration
	for _, one := range []fault.Injected{p.first, p.second} {
		if slow, ok := one.(fault.SlowWitness); ok {
			sum += slow.Patience()
		}
	}
	return sum
}

// Witness waits for the proof of both.
func (p *injectedPair) Witness(ctx context.Context) (fault.Witness, error) {
	first, err := p.first.Witness(ctx)
	if err != nil {
		return fault.Witness{}, fmt.Errorf("%s of %s: %w", p.fault.First.Kind(), p.fault.First.Target(), err)
	}
	second, err := p.second.Witness(ctx)
	if err != nil {
		return fault.Witness{}, fmt.Errorf("%s of %s: %w", p.fault.Second.Kind(), p.fault.Second.Target(), err)
	}
	return fault.Witness{Evidence: first.Evidence + "; then " + second.Evidence, At: timeline.Later(first.At, second.At)}, nil
}

// Recover undoes both faults, even if one of them fails.
func (p *injectedPair) Recover(ctx context.Context) error {
	return errors.Join(p.second.Recover(ctx), p.first.Recover(ctx))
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
