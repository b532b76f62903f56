package vaulttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// sampleTimeout is longer than callTimeout, because a request may have to open a port-forward first.
const sampleInterval, sampleTimeout = 500 * time.Millisecond, 2 * callTimeout

// sample is the state of all replicas of an application at one time.
type sample struct {
	at       time.Time
	pods     []corev1.Pod // without those that are terminating
	replicas []replica    // of the ready pods
	listErr  error
	callErr  error // of App.Call, which is made only during the cold start
}

// replica has the responses of one pod by path, or the error of its first failed request.
type replica struct {
	pod    string
	bodies map[string]string
	err    error
}

// sampler returns a sample of each application.
type sampler func(ctx context.Context, apps []*App) []sample

// serving returns the replicas that responded to every request.
func (s sample) serving() []replica {
	return slices.DeleteFunc(slices.Clone(s.replicas), func(r replica) bool { return r.err != nil })
}

// inconclusive reports whether the sample has an error that a busy machine causes at any time.
func (s sample) inconclusive() bool {
	timedOut := func(r replica) bool { return errors.Is(r.err, context.DeadlineExceeded) }
	return s.listErr != nil || errors.Is(s.callErr, context.DeadlineExceeded) || slices.ContainsFunc(s.replicas, timedOut)
}

// unavailable returns why fewer replicas serve than before the faults, or "".
func (a *App) unavailable(s sample) string {
	if s.listErr != nil {
		return "cannot list its pods: " + s.listErr.Error()
	}
	if len(s.serving()) >= max(a.replicas, 1) {
		if s.callErr != nil {
			return a.secrets.safeError(s.callErr).Error()
		}
		return ""
	}
	for _, r := range s.replicas {
		if r.err != nil {
			return fmt.Sprintf("pod %s: %s", r.pod, a.secrets.safeError(r.err))
		}
	}
	for _, pod := range s.pods {
		if !target.PodReady(&pod) {
			return fmt.Sprintf("pod %s: %s", pod.Name, kube.DescribePod(&pod))
		}
	}
	return fmt.Sprintf("%s has %d of %d pods", a.workload, len(s.pods), max(a.replicas, 1))
}

// isCurrent reports whether every replica that serves has the current version of a value.
func (a *App) isCurrent(s sample, value *servedValue) bool {
	outdated := func(r replica) bool { return !a.shows(r.bodies[value.urlPath], value.current()) }
	return len(s.serving()) > 0 && !slices.ContainsFunc(s.serving(), outdated)
}

// notServing returns why the application does not serve the right values from all replicas, or "".
func (a *App) notServing(s sample) string {
	problem := a.unavailable(s)
	for _, r := range s.serving() {
		for _, value := range a.served {
			body := r.bodies[value.urlPath]
			wrong := a.wrongValue(value.urlPath, body, s.at)
			if wrong == "" && value.follows && !a.shows(body, value.current()) {
				wrong = fmt.Sprintf("%s returned an earlier value of %s", value.urlPath, value.secretValue)
			}
			if wrong != "" {
				return cmp.Or(problem, "pod "+r.pod+": "+wrong)
			}
		}
	}
	return problem
}

// watch passes samples of each application to done, until it returns true.
func (take sampler) watch(ctx context.Context, apps []*App, done func(*App, sample) bool) error {
	for len(apps) > 0 {
		var pending []*App
		for i, s := range take(ctx, apps) {
			if !done(apps[i], s) {
				pending = append(pending, apps[i])
			}
		}
		apps = pending
		if len(apps) == 0 {
			break
		}
		err := timeline.Sleep(ctx, sampleInterval)
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// podSampler requests the applications' paths from each of their ready pods.
type podSampler struct {
	client     kubernetes.Interface
	dial       func(ctx context.Context, pod *corev1.Pod, port int) (net.Conn, error)
	transports map[podPort]*http.Transport // they keep the port-forwards open
}

type podPort struct {
	pod  types.UID
	port int
}

func (p *podSampler) sample(ctx context.Context, apps []*App) []sample {
	samples, lists := make([]sample, len(apps)), map[string]sample{}
	var requests sync.WaitGroup
	for i, a := range apps {
		list, found := lists[a.Tenant.Namespace]
		if !found {
			list.pods, list.listErr = listPods(ctx, p.client, a.Tenant.Namespace)
			lists[a.Tenant.Namespace] = list
		}
		pods := a.ownPods(list.pods)
		ready := slices.DeleteFunc(slices.Clone(pods), func(pod corev1.Pod) bool { return !target.PodReady(&pod) })
		samples[i] = sample{at: time.Now(), pods: pods, replicas: make([]replica, len(ready)), listErr: list.listErr}
		for n, pod := range ready {
			transport := p.transport(&pod, a.Port)
			requests.Go(func() { samples[i].replicas[n] = a.request(ctx, transport, pod.Name) })
		}
	}
	requests.Wait()
	return samples
}

func (p *podSampler) transport(pod *corev1.Pod, port int) *http.Transport {
	key := podPort{pod.UID, port}
	if p.transports[key] == nil {
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return p.dial(ctx, pod, port) }
		p.transports[key] = &http.Transport{DialContext: dial}
	}
	return p.transports[key]
}

func (p *podSampler) closeConnections() {
	for _, transport := range p.transports {
		transport.CloseIdleConnections()
	}
}

// request has the same Host header as a request through [Vault.Forward].
func (a *App) request(ctx context.Context, transport http.RoundTripper, pod string) replica {
	r := replica{pod: pod, bodies: map[string]string{}}
	for _, path := range a.Paths {
		limited, cancel := context.WithTimeout(ctx, sampleTimeout)
		r.bodies[path], r.err = fetch(limited, transport, urlOf(fmt.Sprint("127.0.0.1:", a.Port), path))
		cancel()
		if r.err != nil {
			break
		}
	}
	return r
}

func urlOf(address, path string) string {
	return "http://" + address + "/" + strings.TrimPrefix(path, "/")
}

func listPods(ctx context.Context, client kubernetes.Interface, namespace string) ([]corev1.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	list, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// ownPods returns the pods of the application's workload that are not terminating.
func (a *App) ownPods(pods []corev1.Pod) []corev1.Pod {
	return slices.DeleteFunc(slices.Clone(pods), func(pod corev1.Pod) bool {
		return workloadOf(&pod) != a.workload && pod.Name != a.Pod || pod.DeletionTimestamp != nil
	})
}
