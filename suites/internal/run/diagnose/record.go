package diagnose

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// This file converts Kubernetes objects to the events from which fixes are derived.

// ExitCause returns why a container ended, or "" if neither its status nor the events of its namespace show that.
func ExitCause(pod corev1.Pod, container string, exit *corev1.ContainerStateTerminated, events []corev1.Event) string {
	if kube.OOMKilled(exit) {
		return timeline.OOMKill
	}
	for _, e := range events {
		// The kubelet updates one event for all kills by a probe, so an older one belongs to an earlier container.
		if e.InvolvedObject.UID != pod.UID || e.Reason != "Killing" || !exit.StartedAt.Before(&e.LastTimestamp) {
			continue
		}
		for _, probe := range []string{timeline.LivenessProbe, timeline.StartupProbe} {
			if strings.Contains(e.Message, "Container "+container+" failed "+probe) {
				return probe
			}
		}
	}
	return ""
}

// Settings returns the settings of a Vault pod. files and dataPath are empty if they could not be read.
func Settings(pod corev1.Pod, container string, files map[string]string, dataPath string) (events []timeline.Event) {
	add := func(name string, values ...string) {
		events = append(events, timeline.Event{Kind: timeline.Setting, Subject: name, Value: strings.Join(values, ",")})
	}
	var probes []string
	vault := kube.Container(pod.Spec, container)
	if vault.ReadinessProbe != nil {
		probes = append(probes, "readiness")
	}
	if vault.LivenessProbe != nil {
		probes = append(probes, "liveness")
	}
	add(timeline.SettingProbes, probes...)

	volume := target.VolumeAt(pod.Spec, container, dataPath)
	switch {
	case dataPath == "":
	case volume != nil && volume.PersistentVolumeClaim != nil:
		add(timeline.SettingDataClaim, volume.Name)
	default:
		add(timeline.SettingDataClaim)
	}
	if hosts, known := joinHosts(files); known {
		add(timeline.SettingRetryJoin, hosts...)
	}
	return events
}

// joinHosts returns the destinations of retry_join. It omits the rest of an address, and the value of auto_join, which
// may contain credentials.
func joinHosts(files map[string]string) (hosts []string, known bool) {
	storage, only := vaulthcl.Load(files).OnlyStorage()
	if !only || storage.Type != "raft" || storage.Attributes["retry_join"] != "" {
		return nil, false
	}
	for _, join := range vaulthcl.RetryJoins(storage) {
		address, err := url.Parse(join.LeaderAddress)
		switch {
		case join.AutoJoin != "":
			hosts = append(hosts, "auto_join")
		case err != nil || address.Hostname() == "": // a template that the entrypoint fills in
			return nil, false
		default:
			hosts = append(hosts, address.Hostname())
		}
	}
	return hosts, true
}

// NarrowSelector returns the labels, other than the active label, with which a Service excludes Vault pods. ok is false
// if it has none.
func NarrowSelector(service corev1.Service, pods []corev1.Pod, activeLabel string) (e timeline.Event, ok bool) {
	narrow := labels.Set(maps.Clone(service.Spec.Selector))
	maps.DeleteFunc(narrow, func(key, value string) bool {
		return key == activeLabel || !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Labels[key] != value })
	})
	var matching []string
	for _, pod := range pods {
		if narrow.AsSelector().Matches(labels.Set(pod.Labels)) {
			matching = append(matching, pod.Name)
		}
	}
	e = timeline.Event{Kind: timeline.Selector, Subject: service.Name, Value: narrow.String(), Detail: strings.Join(matching, ",")}
	return e, len(narrow) > 0
}
