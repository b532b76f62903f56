package run

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/suites/internal/run/diagnose"
)

// This file records the evidence from which fixes are derived. It changes no result, so a request that fails only
// leaves a fix less specific.

// recordSettings records Vault's settings, and the selectors of the Services for its active pod.
func (rec *recorder) recordSettings(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	t := rec.vault.target
	pods, err := t.Pods(ctx)
	if err != nil || len(pods) == 0 {
		return
	}
	files, err := t.ConfigFiles(ctx)
	if err != nil {
		files = nil // a missing file may override the others
	}
	dataPath, _ := t.DataDirectory(ctx)
	for _, e := range diagnose.Settings(pods[0], t.Container, files, dataPath) {
		rec.log.Append(e)
	}
	services, err := t.Client.CoreV1().Services(t.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return
	}
	// Discovery ignores an active Service that selects no pod.
	relevant := append(timeline.Subjects(rec.log.Events(), timeline.Service), t.StatefulSet+t.Deployment+"-active")
	for _, service := range services.Items {
		e, narrow := diagnose.NarrowSelector(service, pods, t.ActiveLabel)
		if narrow && slices.Contains(relevant, service.Name) {
			rec.log.Append(e)
		}
	}
}

// recordExits records why Vault containers have ended since the last call. The first call records nothing.
func (p *podPoller) recordExits(ctx context.Context, at time.Time, pods []corev1.Pod) {
	first := p.exited == nil
	if first {
		p.exited = map[string]bool{}
	}
	for _, pod := range pods {
		status, _ := kube.ContainerStatus(&pod, p.vault.target.Container)
		exit := cmp.Or(status.State.Terminated, status.LastTerminationState.Terminated)
		if exit == nil || p.exited[exit.ContainerID] || pod.DeletionTimestamp != nil {
			continue
		}
		p.exited[exit.ContainerID] = true
		if first {
			continue
		}
		cause := diagnose.ExitCause(pod, p.vault.target.Container, exit, p.killEvents(ctx))
		p.log.Append(timeline.Event{At: at, Kind: timeline.Exit, Subject: pod.Name, Value: cause, Detail: exit.ContainerID})
	}
}

// killEvents returns the events with which the kubelet reports that it stops a container. Its timeout is short, because
// it delays the next poll.
func (p *podPoller) killEvents(ctx context.Context) []corev1.Event {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	list, err := p.vault.target.Client.CoreV1().Events(p.vault.target.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "reason=Killing"})
	if err != nil {
		return nil
	}
	return list.Items
}
