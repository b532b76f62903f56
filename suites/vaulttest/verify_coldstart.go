package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/probe"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

const coldStartStep = "ColdStart"

// coldStartHold is how long SealAll lasts after the applications have started. With the time to unseal, it outlasts a few
// retries, as coldStartPhases do.
const coldStartHold = 10 * time.Second

var coldStartPhases = []phase{{probe.ProxyRefuses, 6 * time.Second}, {probe.ProxySealed, 12 * time.Second}}

// runColdStart replaces the applications' pods while Vault is sealed, as a node failure does.
func (v *Vault) runColdStart(t T, take sampler, apps []*App) map[*App]outcome {
	t.Helper()
	v.checkRoutes(t, apps)
	outcomes := map[*App]outcome{}
	proxied := filter(apps, func(a *App) bool { return a.proxied })
	if len(proxied) > 0 {
		f := newProxyFault(v.scope.ctx, "proxy-cold-start", proxied, coldStartPhases)
		for a, o := range v.coldStart(t, take, proxied, f) {
			outcomes[a] = f.addRetries(a, coldStartStep, o)
		}
	}
	direct := filter(apps, func(a *App) bool { return !a.proxied })
	if len(direct) > 0 && v.canSeal() {
		maps.Copy(outcomes, v.coldStart(t, take, direct, nil))
		return outcomes
	}
	for _, a := range direct {
		outcomes[a] = a.withoutProxy(coldStartStep)
	}
	return outcomes
}

// coldStart injects SealAll if proxies is nil.
func (v *Vault) coldStart(t T, take sampler, apps []*App, proxies *proxyFault) map[*App]outcome {
	t.Helper()
	outcomes := map[*App]outcome{}
	var before, after map[*App]map[string]int
	v.change(t, "reading the secrets' versions", func(ctx context.Context) (err error) {
		before, err = secretVersions(ctx, apps)
		return err
	})
	recorder := newColdStartRecorder(v.scope.ctx, take, apps)
	defer recorder.stop()
	restartErr := make(chan error, 1)
	m := &measurement{
		// The recorder calls the applications, because they are expected to fail.
		calls: Apps{"": func(context.Context) error { return nil }}, subjects: map[string]subject{},
		interval: callInterval, errorsOnly: true, awaitsDuring: true, tolerant: true, timeout: 2 * time.Minute,
	}
	m.redact = step{}.measurement(apps).redact
	for _, a := range apps { // for their logs in the evidence
		m.subjects[a.Name] = subject{namespaces: []string{a.Tenant.Namespace}}
	}
	hold := func(ctx context.Context) { _ = timeline.Sleep(ctx, coldStartHold) }
	m.Scenario = Scenario{Fault: SealAll, Observe: time.Second, During: func(ctx context.Context) {
		err := restartApps(ctx, v.Target.Client, apps)
		if err == nil {
			err = recorder.start(ctx)
		}
		if err == nil {
			hold(ctx)
		}
		restartErr <- cmp.Or(err, context.Cause(ctx))
	}}
	var r Result
	if proxies == nil {
		r = v.measure(t, m)[""]
	} else {
		m.Fault, hold = proxies.choose, proxies.play
		r = v.measureTenants(t, m, true)[""]
	}
	if m.refusal != nil {
		return v.refused(coldStartStep, apps, m)
	}
	v.change(t, "starting the applications while Vault is sealed", func(ctx context.Context) (err error) {
		err = <-restartErr
		if err == nil {
			err = recorder.awaitOutcomes(ctx, latest(r.At.Add(r.Held), r.Vault.End))
		}
		if err == nil {
			after, err = secretVersions(ctx, apps)
		}
		if err != nil {
			return err
		}
		for _, a := range apps {
			c := recorder.record(a)
			c.unstable, c.logs = r.unstable, crashLogs(ctx, v.Target.Client, c.samples[len(c.samples)-1].pods)
			c.changedSecrets = changedSecrets(before[a], after[a])
			o := a.evaluateColdStart(c)
			o.result = r
			outcomes[a] = o
		}
		return nil
	})
	return outcomes
}

// secretVersions returns the versions of the secrets of each application's tenant, by path.
func secretVersions(ctx context.Context, apps []*App) (map[*App]map[string]int, error) {
	byApp, byTenant := map[*App]map[string]int{}, map[*tenantSecrets]map[string]int{}
	for _, a := range apps {
		if byTenant[a.secrets] == nil {
			secrets, err := a.secrets.store.readAll(ctx)
			if err != nil {
				return nil, err
			}
			byTenant[a.secrets] = map[string]int{}
			for _, secret := range secrets {
				byTenant[a.secrets][secret.path] = secret.version
			}
		}
		byApp[a] = byTenant[a.secrets]
	}
	return byApp, nil
}

// restartApps replaces the pods of the applications. Their namespaces are ones that the test created.
func restartApps(ctx context.Context, client kubernetes.Interface, apps []*App) error {
	pods := map[string]corev1.Pod{} // applications may share a workload
	for _, a := range apps {
		all, err := listPods(ctx, client, a.Tenant.Namespace)
		if err != nil {
			return err
		}
		own := a.ownPods(all)
		a.replicas = min(a.replicas, len(own)) // an autoscaler may have removed some
		for _, pod := range own {
			pods[pod.Namespace+"/"+pod.Name] = pod
		}
	}
	var restarts errgroup.Group
	for _, pod := range pods {
		restarts.Go(func() error { return restartPod(ctx, client, &pod) })
	}
	return restarts.Wait()
}

// resetBackoff replaces the pods of the applications that crashed in the previous step. The kubelet doubles its delay
// after each crash, so an application that exits on purpose would resume too late after a few steps.
func (v *Vault) resetBackoff(t T, take sampler, apps []*App) {
	t.Helper()
	apps = filter(apps, func(a *App) bool { return a.crashed && a.restartable })
	for _, a := range apps {
		a.crashed = false
	}
	v.change(t, "replacing the pods that crashed", func(ctx context.Context) error {
		err := restartApps(ctx, v.Target.Client, apps)
		if err != nil {
			return err
		}
		began := time.Now()
		return take.watch(ctx, apps, func(a *App, s sample) bool {
			// A former pod ends within its grace period. The step reports an application that does not serve.
			waited := s.at.Sub(began)
			return waited > probe.ServedFor && a.unavailable(s) == "" || waited > a.startup+time.Minute
		})
	})
}

// restartPod recreates a pod itself if it has no controller.
func restartPod(ctx context.Context, client kubernetes.Interface, pod *corev1.Pod) error {
	//lint:ignore disruption the pod belongs to the application under test
	err := kube.IgnoreReplaced(kube.RestartPod(ctx, client, pod, kube.GracePeriod(1)))
	if err != nil || metav1.GetControllerOf(pod) != nil {
		return err
	}
	replacement := &corev1.Pod{
		Name: pod.Name, Labels: pod.Labels, Annotations: pod.Annotations, Spec: pod.Spec,
	}
	replacement.Spec.EphemeralContainers = nil
	permanent := func(err error) bool { return !apierrors.IsAlreadyExists(err) }
	retry := kube.Retry{Interval: sampleInterval, Timeout: 30 * time.Second, Permanent: permanent}
	return retry.Do(ctx, func(ctx context.Context) error {
		_, err := client.CoreV1().Pods(pod.Namespace).Create(ctx, replacement, metav1.CreateOptions{})
		return err
	})
}

// crashLogs returns the last lines of the first container that has exited, or "".
func crashLogs(ctx context.Context, client kubernetes.Interface, pods []corev1.Pod) string {
	for _, pod := range pods {
		for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			if exits(c) > 0 {
				log := strings.ReplaceAll(lastLog(ctx, client, &pod, c), "\n", "\n    ")
				return fmt.Sprintf("container %s of pod %s exited after logging:\n    %s", c.Name, pod.Name, log)
			}
		}
	}
	return ""
}

// coldStartRecorder samples the applications from their restart until each has an outcome.
type coldStartRecorder struct {
	ctx   context.Context
	take  sampler
	apps  []*App
	guard guard

	mu      sync.Mutex
	records map[*App]*coldStart
	done    <-chan struct{} // nil until the sampling has started
}

func newColdStartRecorder(parent context.Context, take sampler, apps []*App) *coldStartRecorder {
	r := &coldStartRecorder{take: take, apps: apps, records: map[*App]*coldStart{}}
	r.ctx, r.guard.abort = context.WithCancel(parent)
	return r
}

// start starts the sampling, and returns when the applications' new pods have started.
func (r *coldStartRecorder) start(ctx context.Context) error {
	began := time.Now()
	r.mu.Lock()
	for _, a := range r.apps {
		r.records[a] = &coldStart{restarted: began}
	}
	r.done = r.guard.start(func() { _ = sampler(r.sampleWithCalls).watch(r.ctx, r.apps, r.add) })
	r.mu.Unlock()
	// The limit is for a pod that waits for Vault before any container starts, as with a CSI volume.
	limit := min(15*time.Second+time.Duration(len(r.apps))*2*time.Second, time.Minute)
	return poll(ctx, began.Add(limit), func() bool {
		return !slices.ContainsFunc(r.apps, func(a *App) bool {
			return !slices.ContainsFunc(r.record(a).samples, sample.hasStarted)
		})
	})
}

// sampleWithCalls adds the results of App.Call to the samples.
func (r *coldStartRecorder) sampleWithCalls(ctx context.Context, apps []*App) []sample {
	samples := r.take(ctx, apps)
	for i, a := range apps {
		if a.Call != nil && len(samples[i].serving()) > 0 {
			samples[i].callErr = r.guard.call(ctx, a.Call)
		}
	}
	return samples
}

// add records a sample, and reports whether the application needs no more.
func (r *coldStartRecorder) add(a *App, s sample) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.records[a]
	c.samples = append(c.samples, s)
	c.problems = append(c.problems, a.notServing(s))
	if c.resumed.IsZero() {
		return false
	}
	_, _, decided := a.recovery(*c)
	return decided
}

func (r *coldStartRecorder) record(a *App) coldStart {
	r.mu.Lock()
	defer r.mu.Unlock()
	return *r.records[a]
}

// awaitOutcomes waits until each application serves, or has missed its limit after Vault resumed.
func (r *coldStartRecorder) awaitOutcomes(ctx context.Context, resumed time.Time) error {
	r.mu.Lock()
	for _, c := range r.records {
		c.resumed = resumed
	}
	r.mu.Unlock()
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	r.guard.finish()
	return errors.Join(context.Cause(ctx), context.Cause(r.ctx))
}

// stop ends the sampling, so that the user's functions do not outlive the test.
func (r *coldStartRecorder) stop() {
	r.guard.abort()
	r.mu.Lock()
	done := r.done
	r.mu.Unlock()
	if done != nil {
		await(context.Background(), done, 2*sampleTimeout)
	}
}
