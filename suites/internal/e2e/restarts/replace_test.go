//go:build e2e

package e2e

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
)

// rollout makes every pod outdated, and requires that the next deployment changes the leader once.
func (k *kindStack) rollout(t *testing.T) {
	k.waitHealthy(t)
	l := k.startLoad(t)
	const hold = `{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null},
		"template":{"spec":{"terminationGracePeriodSeconds":121}}}}`
	_, err := k.client.AppsV1().StatefulSets(k.vault.Namespace).Patch(k.ctx, k.vault.StatefulSet,
		types.MergePatchType, []byte(hold), metav1.PatchOptions{})
	harness.Must(t, err)
	pods, err := k.vault.Pods(k.ctx)
	harness.Must(t, err)
	for _, pod := range pods {
		_, err := k.client.CoreV1().Pods(pod.Namespace).Patch(k.ctx, pod.Name, types.MergePatchType,
			[]byte(`{"metadata":{"labels":{"controller-revision-hash":"outdated"}}}`), metav1.PatchOptions{})
		harness.Must(t, err)
	}
	leader, start := k.waitHealthy(t).Pod.Name, time.Now()
	k.deploy(t, k.defaultVersion)
	if !k.verifyStep(t, l, "rollout", start) {
		k.logPods(t, start)
	}
	l.stop(t).requireNoFailure(t, "rollout")
	pods, err = k.vault.Pods(k.ctx)
	harness.Must(t, err)
	var newest corev1.Pod
	for _, pod := range pods {
		if pod.CreationTimestamp.Time.Before(start.Truncate(time.Second)) {
			t.Errorf("pod %s was not replaced", pod.Name)
		}
		if pod.CreationTimestamp.After(newest.CreationTimestamp.Time) {
			newest = pod
		}
	}
	if newest.Name != leader {
		t.Errorf("pod %s was replaced last, want the leader, %s", newest.Name, leader)
	}
}

// replaceVolume requires that a standby without data rejoins, and that its sidecar logs no warning.
func (k *kindStack) replaceVolume(t *testing.T) {
	standby, start := "vault-2", time.Now()
	if k.waitHealthy(t).Pod.Name == standby {
		standby = "vault-1"
	}
	core := k.client.CoreV1()
	harness.Must(t, core.PersistentVolumeClaims(k.vault.Namespace).Delete(k.ctx, "data-"+standby, metav1.DeleteOptions{}))
	harness.Must(t, core.Pods(k.vault.Namespace).Delete(k.ctx, standby, metav1.DeleteOptions{}))
	k.waitHealthy(t)
	t.Logf("RESULT %s rejoined in %s", standby, round(time.Since(start)))
	log := k.readLog(k.ctx, standby, &corev1.PodLogOptions{Container: k.vault.SidecarContainer}, start)
	if count := strings.Count(log, `"reason":"sealed"`); count != 1 {
		t.Errorf("the sidecar submitted the keys %d times, want once", count)
	}
	for _, level := range []string{"WARN", "ERROR"} {
		if strings.Contains(log, `"level":"`+level) {
			t.Errorf("the sidecar logged at level %s", level)
		}
	}
	t.Log(log)
}
