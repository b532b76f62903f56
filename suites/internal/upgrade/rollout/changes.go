package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/vaultversion"
)

// versionLabel is the label in which Vault's service registration publishes the version.
const versionLabel = "vault-version"

// Change is the state of a pod from a point in time.
type Change struct {
	At      time.Time `json:"at"`
	Pod     string    `json:"pod"`
	Version string    `json:"version"`
	// Active is true if the pod has the active label.
	Active bool `json:"active"`
	// Ending is true if the pod is terminating or deleted.
	Ending bool `json:"ending,omitempty"`
}

// recorder watches the labels of Vault's pods.
type recorder struct {
	container, label string

	mu      sync.Mutex
	changes []Change
	last    map[string]Change
}

// record watches the pods until stop is called.
func record(ctx context.Context, t *target.Target) (r *recorder, stop func(), err error) {
	r = &recorder{container: t.Container, label: t.ActiveLabel, last: map[string]Change{}}
	factory := informers.NewSharedInformerFactoryWithOptions(t.Client, 0, informers.WithNamespace(t.Namespace),
		informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = t.Selector.String() + ",!" + target.RunLabel }))
	follow := func(object any, gone bool) {
		if old, missed := object.(cache.DeletedFinalStateUnknown); missed {
			object = old.Obj
		}
		if pod, ok := object.(*corev1.Pod); ok {
			r.note(time.Now(), pod, gone)
		}
	}
	registration, err := factory.Core().V1().Pods().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: func(o any) { follow(o, false) }, UpdateFunc: func(_, o any) { follow(o, false) }, DeleteFunc: func(o any) { follow(o, true) },
	})
	if err != nil {
		return nil, nil, fmt.Errorf("watching the versions of Vault's pods: %w", err)
	}
	detached, end := context.WithCancel(context.WithoutCancel(ctx))
	stop = func() { end(); factory.Shutdown() }
	factory.Start(detached.Done())
	if !cache.WaitForCacheSync(ctx.Done(), registration.HasSynced) {
		stop()
		return nil, nil, fmt.Errorf("watching the versions of Vault's pods: %w", context.Cause(ctx))
	}
	return r, stop, nil
}

func (r *recorder) note(at time.Time, pod *corev1.Pod, gone bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := Change{
		Pod: pod.Name, Version: cmp.Or(pod.Labels[versionLabel], versionOf(kube.Container(pod.Spec, r.container).Image)),
		Active: r.label != "" && pod.Labels[r.label] == "true", Ending: gone || pod.DeletionTimestamp != nil,
	}
	if last := r.last[pod.Name]; last == c || last.Ending && c.Ending {
		return
	}
	r.last[pod.Name] = c
	c.At = at
	r.changes = append(r.changes, c)
}

// all returns the recorded changes in order.
func (r *recorder) all() []Change {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.changes)
}

// hasBeenActive reports whether a pod with the release was ever active, even briefly between two polls.
func hasBeenActive(changes []Change, release string) bool {
	return slices.ContainsFunc(changes, func(c Change) bool { return c.Active && sameRelease(release, c.Version) })
}

// wrongOrder finds violations of the upgrade order: an older version that became active after a newer one, or an
// active pod that was terminated before all others had the new version. A pod killed by a fault is exempt.
func wrongOrder(changes []Change, to, killed string) []string {
	var found []string
	was := map[string]Change{}
	var newest *version.Version // newest version that has been active
	for _, c := range changes {
		before := was[c.Pod]
		was[c.Pod] = c
		v, err := version.ParseGeneric(c.Version)
		if err != nil {
			continue
		}
		if c.Active && !before.Active {
			if newest != nil && v.LessThan(newest) {
				found = append(found, fmt.Sprintf("%s became active with %s at %s, after %s had been active", c.Pod, c.Version, clock(c.At), newest))
			} else {
				newest = v
			}
		}
		if !c.Ending || before.Ending || !before.Active || c.Pod == killed || sameRelease(to, c.Version) {
			continue
		}
		for _, other := range was {
			if other.Pod != c.Pod && !sameRelease(to, other.Version) {
				found = append(found, fmt.Sprintf("%s was terminated at %s while it was active and %s still ran %s: upgrade the standbys first", c.Pod, clock(c.At), other.Pod, other.Version))
				break
			}
		}
	}
	return found
}

// versionOf returns the version in an image tag, or "" if the tag is not a version.
func versionOf(image string) string {
	_, tag := kube.SplitTag(image)
	if !vaultversion.IsVersion(tag) {
		return ""
	}
	return strings.TrimPrefix(tag, "v")
}

// sameRelease reports whether version got belongs to the requested release. 1.21 matches any 1.21.x, and editions such
// as +ent are ignored.
func sameRelease(requested, got string) bool {
	want, err := version.ParseGeneric(requested)
	if err != nil {
		return false
	}
	is, err := version.ParseGeneric(got)
	return err == nil && strings.HasPrefix(is.String()+".", want.String()+".")
}
