package stack

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// readyPoll is the interval between readiness checks.
const readyPoll = 500 * time.Millisecond

// Labels that Vault's service registration sets on its own pod.
const (
	labelActive      = "vault-active"
	labelSealed      = "vault-sealed"
	labelInitialized = "vault-initialized"
)

// Ready waits until the stack can be certified: three pods of the current revision are initialized,
// unsealed and ready, and exactly one is active. If Options.Store is set, it also requires a
// provisioner token in the key store and three Raft voters.
//
// Ready logs each change in what it is waiting for. After Options.Timeout it returns an error that
// describes the state of each pod. During a rolling update, the timeout applies to each pod.
func Ready(ctx context.Context, config *rest.Config, opts Options) error {
	opts, err := opts.withDefaults()
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(kube.Fast(config))
	if err != nil {
		return fmt.Errorf("creating a Kubernetes client: %w", err)
	}
	w := &waiter{client: client, opts: opts, voters: voterCount(config, client, opts)}
	return w.wait(ctx)
}

type waiter struct {
	client kubernetes.Interface
	opts   Options
	// voters counts the Raft voters. It requires opts.Store.
	voters func(ctx context.Context, pod string) (int, error)
	// older is the number of pods on an older revision at the last poll.
	older int
}

func (w *waiter) wait(ctx context.Context) error {
	start := time.Now()
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(w.opts.Timeout, cancel)
	defer timer.Stop()
	var last error
	err := wait.PollUntilContextCancel(limited, readyPoll, true, func(ctx context.Context) (bool, error) {
		older := w.older
		missing := w.missing(ctx)
		if missing == nil {
			return true, nil
		}
		if w.older < older {
			timer.Reset(w.opts.Timeout)
		}
		// Ignore the result of a poll that the timeout interrupted, unless it was the only poll.
		if last == nil || ctx.Err() == nil && missing.Error() != last.Error() {
			slog.Info("waiting for the stack", "for", missing.Error(), "since", time.Since(start).Round(100*time.Millisecond))
			last = missing
		}
		return false, nil
	})
	if err == nil {
		slog.Info("stack is ready", "namespace", w.opts.Namespace, "took", time.Since(start).Round(100*time.Millisecond))
		return nil
	}
	if ctx.Err() != nil {
		return fmt.Errorf("waiting for the stack was interrupted (%w); last status: %w", context.Cause(ctx), last)
	}
	// The readiness timeout expired. Allow some extra time to diagnose the cause.
	detail, cancelDetail := context.WithTimeout(ctx, 10*time.Second)
	defer cancelDetail()
	return fmt.Errorf("the stack in namespace %s is not ready after %s: %w%s", w.opts.Namespace, w.opts.Timeout, last, diagnose(detail, w.client, w.opts.Namespace))
}

// missing returns the reason why the stack is not ready, or nil if it is.
func (w *waiter) missing(ctx context.Context) error {
	set, err := w.client.AppsV1().StatefulSets(w.opts.Namespace).Get(ctx, statefulSetName, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("cannot read StatefulSet %s/%s: %w", w.opts.Namespace, statefulSetName, err)
	}
	pods, err := w.client.CoreV1().Pods(w.opts.Namespace).List(ctx, metav1.ListOptions{LabelSelector: podSelector})
	if err != nil {
		return fmt.Errorf("cannot list the pods in namespace %s: %w", w.opts.Namespace, err)
	}
	w.older = 0
	for i := range pods.Items {
		if outdated(&pods.Items[i], set.Status.UpdateRevision) {
			w.older++
		}
	}
	if w.opts.ForRestore {
		return started(pods.Items)
	}
	active, err := assess(set, pods.Items)
	if err != nil {
		return err
	}
	if w.opts.Store == nil {
		return nil
	}
	if err := hasProvisionerToken(ctx, w.opts.Store, w.opts.Custody.Prefix); err != nil {
		return err
	}
	voters, err := w.voters(ctx, active)
	if err != nil {
		return fmt.Errorf("cannot count the Raft voters: %w", err)
	}
	if voters != Pods {
		return fmt.Errorf("Raft has %d voters, want %d", voters, Pods)
	}
	return nil
}

// started returns an error unless Vault has registered in every pod, which it also does while it is empty.
func started(pods []corev1.Pod) error {
	running := 0
	for _, pod := range pods {
		if pod.DeletionTimestamp == nil && pod.Status.Phase == corev1.PodRunning && pod.Labels[labelInitialized] != "" {
			running++
		}
	}
	if running < Pods {
		return fmt.Errorf("Vault runs in %d of %d pods", running, Pods)
	}
	return nil
}

// outdated reports whether the current revision is known and the pod is on a different one.
func outdated(pod *corev1.Pod, revision string) bool {
	return revision != "" && pod.Labels[appsv1.ControllerRevisionHashLabelKey] != revision
}

// assess checks the pods' Kubernetes status and Vault labels, and returns the name of the active pod.
func assess(set *appsv1.StatefulSet, pods []corev1.Pod) (active string, err error) {
	byName := map[string]*corev1.Pod{}
	for i := range pods {
		byName[pods[i].Name] = &pods[i]
	}
	var states, actives []string
	for i := range Pods {
		name := fmt.Sprintf("%s-%d", statefulSetName, i)
		pod := byName[name]
		if state := podState(pod, set.Status.UpdateRevision); state != "" {
			states = append(states, name+" is "+state)
		}
		if pod != nil && pod.Labels[labelActive] == "true" {
			actives = append(actives, name)
		}
	}
	switch {
	case len(states) > 0:
		return "", errors.New(strings.Join(states, ", "))
	case len(actives) == 0:
		return "", errors.New("no pod is active")
	case len(actives) > 1:
		return "", fmt.Errorf("more than one pod is labeled active: %s", strings.Join(actives, ", "))
	case set.Status.ObservedGeneration < set.Generation:
		return "", errors.New("the StatefulSet controller has not observed the change yet")
	}
	return actives[0], nil
}

// podState briefly describes what is wrong with a pod. It returns "" for a healthy pod.
func podState(pod *corev1.Pod, revision string) string {
	switch {
	case pod == nil:
		return "missing"
	case pod.DeletionTimestamp != nil:
		return "terminating"
	case outdated(pod, revision):
		return "on an older revision"
	case pod.Status.Phase == corev1.PodPending && !kube.HasCondition(pod, corev1.PodScheduled):
		return "unscheduled"
	case pod.Status.Phase == corev1.PodPending:
		return "starting"
	}
	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Running == nil {
			return "not running container " + c.Name
		}
	}
	switch {
	case pod.Labels[labelInitialized] == "":
		return "missing Vault's service registration labels"
	case pod.Labels[labelInitialized] != "true":
		return "not initialized"
	case pod.Labels[labelSealed] != "false":
		return "sealed"
	case !kube.HasCondition(pod, corev1.PodReady):
		return "unsealed but not ready"
	}
	return ""
}

// hasProvisionerToken checks that the token has an enabled version, without reading it.
func hasProvisionerToken(ctx context.Context, store custody.Store, prefix string) error {
	id := prefix + "-provisioner-token"
	versions, err := store.Versions(ctx, id)
	if errors.Is(err, custody.ErrNotFound) {
		return fmt.Errorf("the key store has no secret %s yet", id)
	}
	if err != nil {
		return fmt.Errorf("cannot check whether the key store has secret %s: %w", id, err)
	}
	if slices.ContainsFunc(versions, func(v custody.Version) bool { return v.State == custody.Enabled }) {
		return nil
	}
	return fmt.Errorf("the key store has no enabled version of secret %s", id)
}
