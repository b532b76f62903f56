package podspec

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

var (
	// changesPod matches the labels and annotations with which admission or the node changes a pod.
	changesPod = regexp.MustCompile(`inject|istio\.io/|linkerd\.io/|kuma\.io/|cni\.|apparmor|workload\.identity|role`)
	// describesRelease matches the labels that each update of a chart changes.
	describesRelease = regexp.MustCompile(`^(helm\.sh/chart|app\.kubernetes\.io/version)$`)
	setsLogging      = regexp.MustCompile(`^(VAULT|BAO)_LOG_(LEVEL|FORMAT)$`)
)

// CheckHarmless is for pods without which Vault is down. It returns an error if their replacements would get a change
// of the pod template that is not known to be harmless. A Ready pod that already has the change proves that it is.
func CheckHarmless(ctx context.Context, client kubernetes.Interface, container string, pods ...corev1.Pod) error {
	return checkRestarts(ctx, client, container, pods, restart.checkHarmless)
}

func (r restart) checkHarmless(ctx context.Context) error {
	if r.controller == nil || r.controller.set == nil { // a Deployment applies its changes itself
		return nil
	}
	const hash = appsv1.ControllerRevisionHashLabelKey
	next, current, err := r.controller.nextTemplate(ctx, r.pod)
	status := r.controller.set.Status
	tried := status.ObservedGeneration >= r.controller.set.Generation && slices.ContainsFunc(r.siblings, func(p corev1.Pod) bool {
		return p.Labels[hash] == status.UpdateRevision && kube.HasCondition(&p, corev1.PodReady)
	})
	if err != nil || current || tried || r.pod.Labels[hash] == "" {
		return err
	}
	var changed []string
	vault, running := essential(kube.Container(next.Spec, r.container)), essential(kube.Container(r.pod.Spec, r.container))
	vault.Image = running.Image // admission may rewrite it, and CheckReplacement has compared it
	before, err := r.controller.revision(ctx, r.pod.Labels[hash])
	switch {
	case err == nil:
		changed = riskyChanges(before, next)
	case !apierrors.IsNotFound(err):
		return err
	case !equality.Semantic.DeepDerivative(vault, running):
		changed = []string{"container " + r.container} // admission only adds to what the template had
	default:
		slog.Warn("only the pending changes of Vault's own container were evaluated", "pod", r.pod.Name, "reason", err.Error())
	}
	if len(changed) == 0 {
		return nil
	}
	return fmt.Errorf("Vault is down until pod %s returns, and %s has an untested change of %s: "+
		"restart the pod yourself at a planned time, or revert the pod template",
		r.pod.Name, r.controller.name, strings.Join(changed, ", "))
}

// riskyChanges names the differences between two templates that are not known to be harmless.
func riskyChanges(before, next *corev1.PodTemplateSpec) (changed []string) {
	for _, key := range changedKeys(before.Labels, next.Labels) {
		_, existed := before.Labels[key]
		if changesPod.MatchString(key) || existed && !describesRelease.MatchString(key) {
			changed = append(changed, "label "+key)
		}
	}
	for _, key := range changedKeys(before.Annotations, next.Annotations) {
		if changesPod.MatchString(key) {
			changed = append(changed, "annotation "+key)
		}
	}
	for _, c := range before.Spec.Containers {
		limit, was := kube.Container(next.Spec, c.Name).Resources.Limits[corev1.ResourceMemory], c.Resources.Limits.Memory()
		if !limit.IsZero() && (was.IsZero() || limit.Cmp(*was) < 0) {
			changed = append(changed, "the memory limit of container "+c.Name)
		}
	}
	return append(changed, changedKeys(essentialFields(before.Spec), essentialFields(next.Spec))...)
}

// essentialFields returns the fields of a spec, without those that are harmless or that [CheckScheduling] evaluates.
func essentialFields(spec corev1.PodSpec) map[string]any {
	spec.TerminationGracePeriodSeconds, spec.Tolerations = nil, nil
	spec.Containers = slices.Clone(spec.Containers)
	for i, c := range spec.Containers {
		spec.Containers[i] = essential(c)
	}
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&spec) // it cannot fail for an API type
	return fields
}

func essential(c corev1.Container) corev1.Container {
	c.Resources = corev1.ResourceRequirements{}
	c.Env = slices.DeleteFunc(slices.Clone(c.Env), func(v corev1.EnvVar) bool { return setsLogging.MatchString(v.Name) })
	return c
}

func changedKeys[V any](before, next map[string]V) []string {
	keys := sets.List(sets.KeySet(before).Union(sets.KeySet(next)))
	return slices.DeleteFunc(keys, func(key string) bool { return equality.Semantic.DeepEqual(before[key], next[key]) })
}
