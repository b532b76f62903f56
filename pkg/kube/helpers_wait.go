package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

const (
	helperPollInterval = 250 * time.Millisecond
	// logDelay is how long the log of a terminated pod may be incomplete. The kubelet can report the termination
	// before the log is written to the node's disk.
	logDelay = 10 * time.Second
	// refusalInterval is the time between two searches for a refusal of a Job's pods. One that is found twice is final.
	refusalInterval = 5 * time.Second
)

// WaitPod waits until done returns true or an error for a pod, and returns the pod. It retries failed requests, and
// fails early if the pod is deleted, terminates or cannot start its image. With a timeout of 0, only ctx limits it.
func (h Helpers) WaitPod(ctx context.Context, name string, timeout time.Duration, done func(*corev1.Pod) (bool, error)) (*corev1.Pod, error) {
	var pod *corev1.Pod
	var pulls Pulls
	var copied bool
	state := "its status was never read"
	err := pollHelper(ctx, timeout, func() string { return state }, func(ctx context.Context) (_ bool, err error) {
		pod, err = h.Client.CoreV1().Pods(h.Namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return false, errors.New("the pod was deleted")
		}
		if err != nil {
			state = cmp.Or(requestFailure(ctx, err), state)
			return false, nil
		}
		if ok, err := done(pod); ok || err != nil {
			return ok, err
		}
		pullFailure, final := pulls.Trouble(pod)
		if !copied && pullFailing(pod) {
			err := h.copyPullSecrets(ctx, pod)
			copied = err == nil
			if !copied {
				pullFailure += "; " + err.Error()
			}
		}
		state = cmp.Or(pullFailure, DescribePod(pod))
		if final || PodEnded(pod) {
			return false, errors.New(state)
		}
		return false, nil
	})
	if err != nil {
		return nil, fmt.Errorf("waiting for %s: %w", h.describe("pod", name), err)
	}
	return pod, nil
}

// WaitPodDeleted waits until a pod no longer exists.
func (h Helpers) WaitPodDeleted(ctx context.Context, name string, timeout time.Duration) error {
	return pollHelper(ctx, timeout, func() string { return h.describe("pod", name) + " was deleted but still exists" }, func(ctx context.Context) (bool, error) {
		_, err := h.Client.CoreV1().Pods(h.Namespace).Get(ctx, name, metav1.GetOptions{})
		return apierrors.IsNotFound(err), nil
	})
}

// WaitJob waits until done returns true or an error for the pods of a Job. It retries failed requests, and fails
// early if admission or a quota keeps refusing the pods. After the timeout, its error explains why a pod is not running
// or was not created.
func (h Helpers) WaitJob(ctx context.Context, name string, timeout time.Duration, done func(context.Context, []corev1.Pod) (bool, error)) error {
	var state string
	explain := func() string {
		if state == "" {
			return strings.TrimSuffix(notCreated+": "+h.creationFailure(ctx, name, nil), ": ")
		}
		return state
	}
	searched, refused := time.Now(), false
	return pollHelper(ctx, timeout, explain, func(ctx context.Context) (bool, error) {
		// Unlike batchv1.JobNameLabel, this label also exists before Kubernetes 1.27.
		list, err := h.Client.CoreV1().Pods(h.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "job-name=" + name})
		if err != nil {
			state = cmp.Or(requestFailure(ctx, err), state)
			return false, nil
		}
		state = ""
		for i := range list.Items {
			if pod := &list.Items[i]; !ContainersRunning(pod) {
				state = DescribePod(pod)
			}
		}
		if ok, err := done(ctx, list.Items); ok || err != nil || time.Since(searched) < refusalInterval {
			return ok, err
		}
		failure, before := h.creationFailure(ctx, name, list.Items), refused
		searched, refused = time.Now(), refusal.MatchString(failure)
		if refused && before {
			return false, errors.New(notCreated + ": " + failure)
		}
		return false, nil
	})
}

const notCreated = "the pods were not created"

// refusal matches a decision of admission or of a quota. Other failures, such as the missing service account of a new
// namespace, may be transient.
var refusal = regexp.MustCompile(`(exceeded|failed) quota|violates PodSecurity|denied (the )?request|security context constraint|` + limitRangeRefusal.String())

// creationFailure returns the last failure to create a pod of a Job, or "" if there is none or one of the pods was
// created since. Only events show a rejection by a quota or an admission policy. The permission to list them is optional.
func (h Helpers) creationFailure(ctx context.Context, job string, pods []corev1.Pod) string {
	events, err := h.Client.CoreV1().Events(h.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.kind=Job,involvedObject.name=" + job + ",reason=FailedCreate"})
	if err != nil || len(events.Items) == 0 {
		return ""
	}
	last := slices.MaxFunc(events.Items, func(a, b corev1.Event) int { return a.LastTimestamp.Compare(b.LastTimestamp.Time) })
	if slices.ContainsFunc(pods, func(p corev1.Pod) bool { return !p.CreationTimestamp.Before(&last.LastTimestamp) }) {
		return ""
	}
	return bounded.Sentence(errors.New(last.Message))
}

// ParseLog passes up to limit bytes of a terminated pod's log to parse. It retries briefly if that fails, because the
// log may still be incomplete.
func (h Helpers) ParseLog(ctx context.Context, pod string, limit int64, parse func(log string) error) (err error) {
	_ = wait.PollUntilContextTimeout(ctx, helperPollInterval, logDelay, true, func(context.Context) (bool, error) {
		// Use the caller's context, so that the last attempt reports its own error and not a timeout.
		var log string
		if log, err = ReadLog(ctx, h.Client, h.Namespace, pod, &corev1.PodLogOptions{}, limit); err == nil {
			err = parse(log)
		}
		return err == nil, nil
	})
	return err
}

// pollHelper polls a condition. If the time runs out, the error contains the result of explain.
func pollHelper(ctx context.Context, timeout time.Duration, explain func() string, condition wait.ConditionWithContextFunc) error {
	limited := ctx
	if timeout != 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	err := wait.PollUntilContextCancel(limited, helperPollInterval, true, condition)
	switch {
	case !wait.Interrupted(err):
		return err
	case ctx.Err() != nil:
		return fmt.Errorf("%s (%w)", explain(), context.Cause(ctx))
	}
	return fmt.Errorf("after %s: %s", timeout, explain())
}

// requestFailure describes a failed request. It returns "" if the end of the wait may be the cause, which would hide
// the pod's last state. The client's rate limiter rejects a request shortly before the deadline.
func requestFailure(ctx context.Context, err error) string {
	if deadline, ok := ctx.Deadline(); ctx.Err() != nil || ok && time.Until(deadline) < helperPollInterval {
		return ""
	}
	return err.Error()
}
