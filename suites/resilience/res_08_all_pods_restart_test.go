package resilience

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
)

func TestSameCluster(t *testing.T) {
	before := cluster{ids: map[string]string{"vault-0": "a", "vault-1": "a"}, versions: map[string]int{"vault-unseal-share-0": 1}}
	if err := mismatch(before, beSameClusterAs(before)); err != nil {
		t.Error(err)
	}
	for name, c := range map[string]struct {
		after cluster
		want  string
	}{
		"another cluster": {cluster{ids: map[string]string{"vault-0": "a", "vault-1": "b"}, versions: before.versions}, "vault-1 reports cluster_id \"b\""},
		"a pod is gone":   {cluster{ids: map[string]string{"vault-0": "a"}, versions: before.versions}, "vault-1 reports cluster_id \"\""},
		"a new share":     {cluster{ids: before.ids, versions: map[string]int{"vault-unseal-share-0": 2}}, "from 1 to 2 versions"},
		"more shares":     {cluster{ids: before.ids, versions: map[string]int{"vault-unseal-share-0": 1, "vault-unseal-share-1": 1}}, "vault-unseal-share-1 went from 0 to 1"},
	} {
		if err := mismatch(c.after, beSameClusterAs(before)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

// OpenBao's chart starts pods one at a time.
func TestOrderedReadyHint(t *testing.T) {
	for policy, want := range map[appsv1.PodManagementPolicyType]string{appsv1.ParallelPodManagement: "", appsv1.OrderedReadyPodManagement: "podManagementPolicy OrderedReady", "": "podManagementPolicy"} {
		set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{PodManagementPolicy: policy}}
		if got := startsInOrder(set); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: %q, want %q", policy, got, want)
		}
	}
}
