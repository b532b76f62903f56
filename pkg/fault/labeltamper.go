package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// kindLabel is the journal kind of a changed pod label. Its name is POD/LABEL, and its detail the pod's UID.
const kindLabel = "Label"

var _ = registerUndo(kindLabel, func(ctx context.Context, r *recovery, ref Ref) (bool, error) {
	return untamper(ctx, r.client, ref)
})

// LabelTamper sets a label to true on a pod although it belongs on another pod, as an operator's mistake
// or a stale process would.
type LabelTamper struct {
	Env   *Env
	Pod   string
	Label string
}

// Kind returns "label-tamper".
func (f *LabelTamper) Kind() string { return "label-tamper" }

// Target returns the pod name.
func (f *LabelTamper) Target() string { return f.Pod }

func (*LabelTamper) Terminates(corev1.Pod) bool { return false }

// Inject starts watching the pod and then sets the label, so that the change is observed even if it is
// reverted immediately.
func (f *LabelTamper) Inject(ctx context.Context) (Injected, error) {
	env := f.Env
	pods := env.Client.CoreV1().Pods(env.Namespace)
	// A list returns the current resource version. The pod's own version is as old as its last change, and the API
	// server rejects a watch that starts before the short history that it keeps.
	named := "metadata.name=" + f.Pod
	list, err := pods.List(ctx, metav1.ListOptions{FieldSelector: named})
	if err != nil {
		return nil, fmt.Errorf("reading pod %s/%s before changing its label: %w", env.Namespace, f.Pod, err)
	}
	if slices.ContainsFunc(list.Items, func(pod corev1.Pod) bool { return pod.Name == f.Pod && pod.Labels[f.Label] == "true" }) {
		return nil, fmt.Errorf("%w: pod %s is already labeled %s=true", ErrUnavailable, f.Pod, f.Label)
	}
	// The API server may close a watch at any time, which must not lose the witness.
	seen, err := watchtools.NewRetryWatcherWithContext(ctx, list.ResourceVersion, &cache.ListWatch{
		WatchFuncWithContext: func(ctx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
			opts.FieldSelector = named
			return pods.Watch(ctx, opts)
		},
	})
	if err != nil {
		return nil, fmt.Errorf("watching pod %s/%s: %w", env.Namespace, f.Pod, err)
	}
	t := &tampered{fault: f, seen: seen, ref: Ref{Kind: kindLabel, Namespace: env.Namespace, Name: f.Pod + "/" + f.Label}}
	if i := slices.IndexFunc(list.Items, func(pod corev1.Pod) bool { return pod.Name == f.Pod }); i >= 0 {
		t.ref.Detail = string(list.Items[i].UID)
	}
	if err := env.Journal.Begin(t.ref); err != nil {
		seen.Stop()
		return nil, err
	}
	if err := t.set(ctx); err != nil { // the patch may have been applied despite the error
		return nil, errors.Join(err, t.Recover(context.WithoutCancel(ctx)))
	}
	return t, nil
}

type tampered struct {
	fault *LabelTamper
	seen  watch.Interface
	ref   Ref
}

func (t *tampered) set(ctx context.Context) error {
	env := t.fault.Env
	patch := fmt.Appendf(nil, `{"metadata":{"uid":%q,"labels":{%q:"true"}}}`, t.ref.Detail, t.fault.Label)
	_, err := env.Client.CoreV1().Pods(env.Namespace).Patch(ctx, t.fault.Pod, types.MergePatchType, patch, asVaultproof)
	if err != nil {
		return fmt.Errorf("setting %s=true on pod %s/%s: %w", t.fault.Label, env.Namespace, t.fault.Pod, err)
	}
	return nil
}

// Witness waits until the API server reports the pod with the label.
func (t *tampered) Witness(ctx context.Context) (Witness, error) {
	f := t.fault
	last := "the API server reported no change"
	for {
		select {
		case event, open := <-t.seen.ResultChan():
			if !open {
				return Witness{}, fmt.Errorf("%w: the watch on pod %s ended; %s", ErrNoWitness, f.Pod, last)
			}
			if event.Type == watch.Error {
				last = "the API server responded: " + apierrors.FromObject(event.Object).Error()
				continue
			}
			pod, ok := event.Object.(*corev1.Pod)
			if !ok || pod.Name != f.Pod {
				continue
			}
			if pod.Labels[f.Label] == "true" {
				return Witness{At: time.Now(), Evidence: fmt.Sprintf(
					"the API server reported pod %s with %s=true at resource version %s", f.Pod, f.Label, pod.ResourceVersion)}, nil
			}
			last = fmt.Sprintf("pod %s has %s=%q", f.Pod, f.Label, pod.Labels[f.Label])
		case <-ctx.Done():
			return Witness{}, fmt.Errorf("%w: %s", ErrNoWitness, last)
		}
	}
}

// Recover resets the label, unless it was already corrected or now belongs on this pod.
func (t *tampered) Recover(ctx context.Context) error {
	t.seen.Stop()
	env := t.fault.Env
	_, err := untamper(ctx, env.Client, t.ref)
	return env.Journal.finish(t.ref, owned.Warn(err))
}

// untamper sets the label in ref to false if another pod also has it, and reports whether it did. If no other pod has
// it, or another client has set it since, the label may now be correct.
func untamper(ctx context.Context, client kubernetes.Interface, ref Ref) (bool, error) {
	name, label, ok := strings.Cut(ref.Name, "/")
	if !ok {
		return false, fmt.Errorf("%s does not name a label", ref)
	}
	list, err := client.CoreV1().Pods(ref.Namespace).List(ctx, metav1.ListOptions{LabelSelector: label + "=true"})
	if err != nil {
		return false, fmt.Errorf("listing the pods with %s=true: %w", label, err)
	}
	if !slices.ContainsFunc(list.Items, func(pod corev1.Pod) bool { return pod.Name != name }) {
		return false, nil
	}
	undone, err := kube.Restore(ctx, client.CoreV1().Pods(ref.Namespace), name, kube.FieldChange[*corev1.Pod]{
		Field: []string{"metadata", "labels", label},
		State: func(pod *corev1.Pod) kube.FieldState {
			replaced := ref.Detail != "" && ref.Detail != string(pod.UID)
			if replaced || pod.Labels[label] != "true" {
				return kube.NotOurs
			}
			return kube.Written
		},
		Undo: func(pod *corev1.Pod) { pod.Labels[label] = "false" },
		Command: func(*corev1.Pod) string {
			return kubectl(ref.Namespace, "label", "pod", name, label+"=false", "--overwrite")
		},
	})
	if err != nil {
		return false, fmt.Errorf("setting %s=false on pod %s/%s: %w", label, ref.Namespace, name, err)
	}
	return undone, nil
}
