package probe

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// labelActive is the default label that Vault's service registration maintains.
const labelActive = "vault-active"

// WatchOptions specify what to watch.
type WatchOptions struct {
	// Namespace is Vault's, Selector the label selector of its pods.
	Namespace string
	Selector  string
	// ActiveLabel is the label that is "true" on the active pod; empty means vault-active.
	ActiveLabel string
	// Services lists the Services whose endpoints are watched.
	Services []string
	// Log receives the changes. It is required.
	Log *timeline.Log
	// OnPods, if set, is called with the IPs by pod name at the start and whenever they change. Prober.SetPods is a
	// suitable value. It must not block for long.
	OnPods func(map[string]string)
}

// Watcher watches the vault-active label of each pod and the ready endpoints of each Service. Changes are timestamped
// when they reach this process, so they are late while the API server is unavailable.
type Watcher struct {
	opts      WatchOptions
	stop      context.CancelFunc
	factories []informers.SharedInformerFactory

	mu        sync.Mutex
	pods      map[string]corev1.Pod
	slices    map[string]*discoveryv1.EndpointSlice
	labels    map[string]string // as last reported
	endpoints map[string]string
	ips       map[string]string
	synced    bool // both the pods and the slices are known
}

// Watch starts watching and returns once it has the current state, which it reports as initial changes. ctx bounds
// only that wait; the watch runs until Stop.
func Watch(ctx context.Context, client kubernetes.Interface, opts WatchOptions) (*Watcher, error) {
	if opts.Log == nil || opts.Namespace == "" || opts.Selector == "" {
		return nil, fmt.Errorf("watching Vault: a namespace (got %q), a selector (got %q) and a timeline are required", opts.Namespace, opts.Selector)
	}
	runCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	w := &Watcher{
		opts: opts, stop: stop,
		pods: map[string]corev1.Pod{}, slices: map[string]*discoveryv1.EndpointSlice{},
		labels: map[string]string{}, endpoints: map[string]string{},
	}
	factory := func(selector string) informers.SharedInformerFactory {
		f := informers.NewSharedInformerFactoryWithOptions(client, 0, informers.WithNamespace(opts.Namespace),
			informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = selector }))
		w.factories = append(w.factories, f)
		return f
	}
	informer := factory(opts.Selector).Core().V1().Pods().Informer()
	registration, err := informer.AddEventHandler(handler(w.setPod, w.removePod))
	if err != nil {
		stop()
		return nil, fmt.Errorf("watching Vault's pods: %w", err)
	}
	synced := []cache.InformerSynced{registration.HasSynced}
	if len(opts.Services) > 0 {
		endpoints := factory(discoveryv1.LabelServiceName + " in (" + strings.Join(opts.Services, ",") + ")")
		registration, err := endpoints.Discovery().V1().EndpointSlices().Informer().
			AddEventHandler(handler(w.setSlice, w.removeSlice))
		if err != nil {
			stop()
			return nil, fmt.Errorf("watching Vault's endpoints: %w", err)
		}
		synced = append(synced, registration.HasSynced)
	}
	for _, f := range w.factories {
		f.Start(runCtx.Done())
	}
	if !cache.WaitForCacheSync(ctx.Done(), synced...) {
		w.Stop()
		return nil, fmt.Errorf("watching Vault in namespace %s: "+
			"the API server did not list its pods and endpoints in time: %w", opts.Namespace, context.Cause(ctx))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.synced = true
	w.reportIPs()
	w.reportEndpoints(time.Now())
	return w, nil
}

// Stop ends the watch and waits for it.
func (w *Watcher) Stop() {
	w.stop()
	for _, f := range w.factories {
		f.Shutdown()
	}
}

// handler builds an event handler from two functions.
func handler[T any](set, remove func(T)) cache.ResourceEventHandlerFuncs {
	call := func(f func(T), object any) {
		if gone, ok := object.(cache.DeletedFinalStateUnknown); ok {
			object = gone.Obj
		}
		if typed, ok := object.(T); ok {
			f(typed)
		}
	}
	return cache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { call(set, o) },
		UpdateFunc: func(_, o any) { call(set, o) },
		DeleteFunc: func(o any) { call(remove, o) },
	}
}

func (w *Watcher) setPod(pod *corev1.Pod) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pods[pod.Name] = *pod
	value, present := pod.Labels[cmp.Or(w.opts.ActiveLabel, labelActive)]
	if !present {
		value = "absent"
	}
	w.reportLabel(now, pod.Name, value)
	w.reportIPs()
	w.reportEndpoints(now)
}

func (w *Watcher) removePod(pod *corev1.Pod) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.pods, pod.Name)
	w.reportLabel(now, pod.Name, "gone")
	w.reportIPs()
	w.reportEndpoints(now)
}

func (w *Watcher) reportLabel(now time.Time, pod, value string) {
	if w.labels[pod] == value {
		return
	}
	w.labels[pod] = value
	w.opts.Log.Append(timeline.Event{At: now, Kind: timeline.Label, Subject: pod, Value: value})
}

func (w *Watcher) reportIPs() {
	if !w.synced { // the pods that have not been listed yet would count as gone
		return
	}
	ips := map[string]string{}
	for name, pod := range w.pods {
		if pod.Status.PodIP != "" && !kube.PodEnded(&pod) {
			ips[name] = pod.Status.PodIP
		}
	}
	if w.ips != nil && maps.Equal(w.ips, ips) {
		return
	}
	w.ips = ips
	if w.opts.OnPods != nil {
		w.opts.OnPods(maps.Clone(ips))
	}
}

func (w *Watcher) setSlice(slice *discoveryv1.EndpointSlice) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.slices[slice.Name] = slice
	w.reportEndpoints(now)
}

func (w *Watcher) removeSlice(slice *discoveryv1.EndpointSlice) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.slices, slice.Name)
	w.reportEndpoints(now)
}

func (w *Watcher) reportEndpoints(now time.Time) {
	if !w.synced {
		return
	}
	byService := map[string][]discoveryv1.EndpointSlice{}
	for _, slice := range w.slices {
		service := slice.Labels[discoveryv1.LabelServiceName]
		byService[service] = append(byService[service], *slice)
	}
	for _, service := range w.opts.Services {
		names, stray := sets.New[string](), sets.New[string]() // a dual-stack pod has two addresses
		for _, e := range kube.ReadyEndpoints(byService[service], slices.Collect(maps.Values(w.pods))) {
			names.Insert(e.Name)
			stray.Insert(e.StraySlice)
		}
		value := strings.Join(sets.List(names), ",")
		if old, known := w.endpoints[service]; known && old == value {
			continue
		}
		w.endpoints[service] = value
		detail := strings.Join(sets.List(stray.Delete("")), ", ")
		w.opts.Log.Append(timeline.Event{At: now, Kind: timeline.Endpoints, Subject: service, Value: value, Detail: detail})
	}
}
