package conformance

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

var (
	// clockIn matches a time of day. A message that contains one needs no further timestamps.
	clockIn = regexp.MustCompile(`\d\d:\d\d:\d\d`)
	// objectIn matches a Kubernetes object in a message, such as "node a" or "Ingress ingress/vault".
	objectIn = regexp.MustCompile(`\b(node|Service|ConfigMap|Ingress|StatefulSet) "?([a-z0-9](?:[-a-z0-9./]*[a-z0-9])?)`)
)

// dated appends timestamps for the objects that a failure reason mentions: for a pod, when Vault started; for other
// objects, when and by which manager they were last changed. It omits objects that cannot be read.
func dated(ctx context.Context, t *target.Target, reason string) string {
	if clockIn.MatchString(reason) {
		return reason
	}
	var words []string
	if pods, err := t.Pods(ctx); err == nil {
		for i := range pods {
			if at := started(&pods[i], t.Container); mentionsPod(reason, pods[i].Name) && !at.IsZero() {
				words = append(words, fmt.Sprintf("%s started at %s", pods[i].Name, at.UTC().Format(time.RFC3339)))
			}
		}
	}
	for _, match := range objectIn.FindAllStringSubmatch(reason, -1) {
		object, err := named(ctx, t, match[1], match[2])
		if err != nil {
			continue
		}
		word := match[1] + " " + match[2] + " was last changed at " + changed(object)
		if !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	if len(words) == 0 {
		return reason
	}
	return reason + " (" + strings.Join(words, ", ") + ")"
}

// mentionsPod reports whether text contains the pod's name as a separate word.
func mentionsPod(text, pod string) bool {
	return regexp.MustCompile(`(^|[^-\w])` + regexp.QuoteMeta(pod) + `($|[^-\w])`).MatchString(text)
}

// started returns the last start time of a container, or zero if it is not running.
func started(pod *corev1.Pod, container string) time.Time {
	for _, c := range pod.Status.ContainerStatuses {
		if c.Name == container && c.State.Running != nil {
			return c.State.Running.StartedAt.Time
		}
	}
	return time.Time{}
}

// named gets an object by kind and name. The name may have a namespace prefix; the default is Vault's namespace.
func named(ctx context.Context, t *target.Target, kind, name string) (metav1.Object, error) {
	namespace := t.Namespace
	if before, after, both := strings.Cut(name, "/"); both {
		namespace, name = before, after
	}
	switch get := (metav1.GetOptions{}); kind {
	case "node":
		return t.Client.CoreV1().Nodes().Get(ctx, name, get)
	case "Service":
		return t.Client.CoreV1().Services(namespace).Get(ctx, name, get)
	case "ConfigMap":
		return t.Client.CoreV1().ConfigMaps(namespace).Get(ctx, name, get)
	case "Ingress":
		return t.Client.NetworkingV1().Ingresses(namespace).Get(ctx, name, get)
	default:
		return t.Client.AppsV1().StatefulSets(namespace).Get(ctx, name, get)
	}
}

// changed describes when and by which field manager an object was last changed, ignoring its status.
func changed(object metav1.Object) string {
	at, by := object.GetCreationTimestamp().Time, ""
	for _, m := range object.GetManagedFields() {
		if m.Subresource == "" && m.Time != nil && !m.Time.Time.Before(at) {
			at, by = m.Time.Time, " by "+m.Manager
		}
	}
	return at.UTC().Format(time.RFC3339) + by
}
