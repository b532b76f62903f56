package vaulttest

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Restart is the first restart of a container during a measurement, with the last lines that it logged before.
// Container is empty if the pod was deleted.
type Restart struct {
	Pod, Container, Log string
	At                  time.Time
}

// podHistory records the workloads of one namespace.
type podHistory struct {
	mu       sync.Mutex
	first    []corev1.Pod         // before the fault
	ready    map[string]bool      // by pod, once it has been ready
	unready  map[string][]Outage  // by workload, if it was ready before the fault
	restarts map[string][]Restart // by workload
	counts   map[string]int32     // restarts before the fault, by pod and container
	updated  time.Time
	gap      error // why there was no update for several seconds
}

func newPodHistory() *podHistory {
	return &podHistory{
		ready: map[string]bool{}, unready: map[string][]Outage{}, restarts: map[string][]Restart{}, counts: map[string]int32{},
	}
}

// workloadOf returns the kind and name of a pod's workload, such as deployment/shop, or else the pod's name.
func workloadOf(pod *corev1.Pod) string {
	owner := metav1.GetControllerOf(pod)
	if owner == nil {
		return pod.Name
	}
	if name, ok := strings.CutSuffix(owner.Name, "-"+pod.Labels["pod-template-hash"]); ok {
		return "deployment/" + name
	}
	return strings.ToLower(owner.Kind) + "/" + owner.Name
}

func (h *podHistory) update(ctx context.Context, client kubernetes.Interface, namespace string) {
	const longestGap = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, longestGap)
	defer cancel()
	list, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		if time.Since(h.updated) > longestGap {
			h.gap = err
		}
		return
	}
	before := h.updated.IsZero()
	if before {
		h.first = list.Items
	}
	h.updated = time.Now()
	h.recordReadiness(list.Items, before)
	for _, pod := range list.Items {
		workload := workloadOf(&pod)
		for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
			known := slices.ContainsFunc(h.restarts[workload], func(r Restart) bool { return r.Container == c.Name })
			if key := string(pod.UID) + c.Name; before {
				h.counts[key] = exits(c)
			} else if exits(c) > h.counts[key] && !known && pod.DeletionTimestamp == nil {
				h.restarts[workload] = append(h.restarts[workload], Restart{pod.Name, c.Name, lastLog(ctx, client, &pod, c), h.updated})
			}
		}
	}
	for _, pod := range h.first {
		exists := slices.ContainsFunc(list.Items, func(p corev1.Pod) bool { return p.UID == pod.UID })
		if workload := workloadOf(&pod); !exists && isServing(&pod) && len(h.restarts[workload]) == 0 {
			h.restarts[workload] = []Restart{{Pod: pod.Name, At: h.updated}}
		}
	}
}

// isServing reports whether a pod is ready and, unlike that of a Job, meant to stay so.
func isServing(pod *corev1.Pod) bool { return target.PodReady(pod) && pod.Labels["job-name"] == "" }

// exits also counts a crash after which the kubelet has not restarted the container yet.
func exits(c corev1.ContainerStatus) int32 {
	backingOff := c.State.Waiting != nil && c.LastTerminationState.Terminated != nil
	if backingOff || c.State.Terminated != nil && c.State.Terminated.ExitCode != 0 {
		return c.RestartCount + 1
	}
	return c.RestartCount
}

func (h *podHistory) recordReadiness(pods []corev1.Pod, before bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	serving := map[string]bool{}
	for _, pod := range pods {
		if target.PodReady(&pod) {
			h.ready[pod.Name], serving[workloadOf(&pod)] = true, true
		} else if h.ready[pod.Name] {
			h.ready[pod.Name] = false
		}
		if before && isServing(&pod) {
			h.unready[workloadOf(&pod)] = nil
		}
	}
	for workload, outages := range h.unready {
		if last := len(outages) - 1; last >= 0 && outages[last].Open {
			outages[last].End, outages[last].Open = h.updated, !serving[workload]
		} else if !serving[workload] {
			began := Outage{Start: h.updated, End: h.updated, Open: true, FirstError: workload + " had no ready pod"}
			h.unready[workload] = append(outages, began)
		}
	}
}

// leftService reports whether a pod is no longer ready. It is the only method that may run concurrently with update.
func (h *podHistory) leftService(pod string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	ready, known := h.ready[pod]
	return known && !ready
}

// lastLog returns the last lines of a container's previous run, or why they are missing.
func lastLog(ctx context.Context, client kubernetes.Interface, pod *corev1.Pod, c corev1.ContainerStatus) string {
	options := &corev1.PodLogOptions{Container: c.Name, Previous: c.State.Terminated == nil, TailLines: new(int64(15))}
	log, err := kube.ReadLog(ctx, client, pod.Namespace, pod.Name, options, 8<<10)
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(leak.RedactText(log))
}
