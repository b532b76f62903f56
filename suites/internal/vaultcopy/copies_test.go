package vaultcopy

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestWhichVaultsCanBeCopied(t *testing.T) {
	for want, c := range map[string]struct {
		product string
		seal    api.SealStatusResponse
	}{
		"":                                 {"vault", api.SealStatusResponse{StorageType: "raft", Type: "shamir"}},
		"does not support OpenBao":         {"openbao", api.SealStatusResponse{StorageType: "raft", Type: "shamir"}},
		"cannot rehearse Vault Enterprise": {"vault", api.SealStatusResponse{StorageType: "raft", Type: "shamir", Version: "1.21.1+ent"}},
		"stores its data in consul":        {"vault", api.SealStatusResponse{StorageType: "consul", Type: "shamir"}},
	} {
		err := checkSupported(c.product, &c.seal)
		if (want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s %+v: %v, want %q", c.product, c.seal, err, want)
		}
	}
}

func TestACopyRequiresALocalAuditDevice(t *testing.T) {
	socket, syslog, file := &api.Audit{Type: "socket"}, &api.Audit{Type: "syslog"}, &api.Audit{Type: "file"}
	for want, devices := range map[string]map[string]*api.Audit{
		"":                                   {"file/": file, "socket/": socket},
		"raw/ without log_raw":               {"file/": file, "raw/": {Type: "file", Options: map[string]string{"log_raw": "true"}}},
		"audit devices (siem/ (socket)) and": {"siem/": socket},
		"audit devices (a/ (syslog), b/ (socket))": {"b/": socket, "a/": syslog},
	} {
		if err := checkAuditDevices(devices); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", devices, err, want)
		}
	}
	if err := checkAuditDevices(nil); err != nil {
		t.Errorf("a Vault without audit devices: %v", err)
	}
}

// A Job deletes its other pods when one fails. That is not a cluster failure.
func TestACopyTerminatedByTheCluster(t *testing.T) {
	pod := func(name string, status corev1.PodStatus) corev1.Pod {
		return corev1.Pod{Name: name, Status: status}
	}
	runs, evicted := corev1.PodStatus{}, corev1.PodStatus{Reason: "Evicted"}
	ended := corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}}}}
	had := []corev1.Pod{pod("a", runs), pod("b", runs)}
	for name, c := range map[string]struct {
		now  []corev1.Pod
		want string
	}{
		"both run":                         {had, ""},
		"one was evicted":                  {[]corev1.Pod{pod("a", runs), pod("b", evicted)}, "pod b: Evicted"},
		"one was drained and recreated":    {[]corev1.Pod{pod("b", runs), pod("c", runs)}, "pod a: the pod no longer exists"},
		"one ended, and the other is gone": {[]corev1.Pod{pod("b", ended)}, ""},
	} {
		if got := lost(had, c.now); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestLongestOutage(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	// Writes to several pods arrive in any order. The gap before the step-down does not count.
	got := longest([]time.Time{at(5000), at(0), at(1400), at(2000), at(1420), at(3100), at(5010)}, at(1450))
	if got != 1900*time.Millisecond {
		t.Errorf("%s without a write, want 1.9s", got)
	}
}

// After `helm upgrade` with HashiCorp's chart, the StatefulSet has the new image but the pods do not.
func TestRollbackUsesTheRunningImage(t *testing.T) {
	spec := func(image string) corev1.PodSpec {
		return corev1.PodSpec{Containers: []corev1.Container{{Name: "agent", Image: "agent:1"}, {Name: "vault", Image: image}}}
	}
	present, next, err := images(spec("vault:2.0.4"), spec("vault:1.21.1"), "vault", Options{To: "2.0.4", Registry: "registry.example.com"})
	if err != nil || present != "vault:1.21.1" || next != "registry.example.com/vault:2.0.4" {
		t.Errorf("from %s to %s (%v)", present, next, err)
	}
	for version, want := range map[string]string{"1.21.1": "", "1.21.2": "the image now contains Vault 1.21.2"} {
		err := requireSameVersion("1.21.1", &Trial{Image: "vault:1.21", Version: version})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("back to an image that has %s: %v, want %q", version, err, want)
		}
	}
}

func TestACopyBracketsAnIPv6Address(t *testing.T) {
	for like, want := range map[string]string{"10.0.0.7": "://$(VAULTPROOF_POD_IP):", "fd00::7": "://[$(VAULTPROOF_POD_IP)]:"} {
		vault := corev1.Container{Env: []corev1.EnvVar{{Name: "VAULT_API_ADDR", Value: "https://127.0.0.1:8200"}}}
		(&copyNamespace{t: &target.Target{}}).advertisePodIP(&vault, like, 8201)
		if len(vault.Env) != 4 || vault.Env[1].Value != "https"+want+"8200" || vault.Env[2].Value != "https"+want+"8201" {
			t.Errorf("%s: got %v", like, vault.Env)
		}
	}
}

func TestACopyKeepsTheNodeAffinity(t *testing.T) {
	nodes := &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
		MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "dedicated", Operator: corev1.NodeSelectorOpExists}},
	}}}}
	var spec corev1.PodSpec
	schedule(&spec, corev1.Pod{Spec: corev1.PodSpec{Affinity: &corev1.Affinity{NodeAffinity: nodes, PodAntiAffinity: &corev1.PodAntiAffinity{}}}})
	if !reflect.DeepEqual(spec.Affinity, &corev1.Affinity{NodeAffinity: nodes}) {
		t.Errorf("got %v, want only the node affinity", spec.Affinity)
	}
}

func TestANodeWithoutFreeMemoryIsRefused(t *testing.T) {
	on := func(nodes ...string) (pods []corev1.Pod) {
		for _, node := range nodes {
			pods = append(pods, corev1.Pod{Spec: corev1.PodSpec{NodeName: node}})
		}
		return pods
	}
	meminfo := func(_ context.Context, pod *corev1.Pod, _ ...string) (string, error) {
		return "MemTotal:       16777216 kB\nMemAvailable:    " + map[string]string{"a": "6291456", "b": "6291456", "full": "2097152"}[pod.Spec.NodeName] + " kB\n", nil
	}
	for want, pods := range map[string][]corev1.Pod{"": on("a", "b"), "node full has": on("a", "full"), "into 2 of": on("a", "a"), "no MemAvailable": on("unknown")} {
		err := nodeMemory.check(t.Context(), pods, 1<<30, meminfo)
		if (err == nil) != (want == "") || err != nil && (!errors.Is(err, ErrCluster) || !strings.Contains(err.Error(), want)) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
