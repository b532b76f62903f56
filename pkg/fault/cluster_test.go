package fault

import (
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestClusterID(t *testing.T) {
	client := fake.NewClientset(
		&corev1.Namespace{Name: "default", UID: "another"},
		&corev1.Namespace{Name: "kube-system", UID: "a"},
	)
	if id, err := ClusterID(t.Context(), client); id != "a" || err != nil {
		t.Errorf("the cluster is %q (%v), want a", id, err)
	}
	if id, err := ClusterID(t.Context(), fake.NewClientset()); err == nil {
		t.Errorf("a cluster without kube-system has the ID %q", id)
	}
}

// Several clusters may have a node with the same name, and the entry applies to only one of them.
func TestRecoverSkipsEntriesOfOtherClusters(t *testing.T) {
	for name, test := range map[string]struct {
		of       string // the entry's cluster
		released bool
	}{
		"this cluster":     {"a", true},
		"another one":      {"b", false},
		"an older journal": {"", true},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "r1", JournalFile)
		leaveIn(t, path, test.of, Ref{Kind: KindCordon, Name: "n"})
		node := nodeN()
		node.Spec.Unschedulable, node.Annotations = true, map[string]string{cordonAnnotation: runAnnotation("r1")}
		client := fake.NewClientset(node)
		r := &recovery{client: client, chaos: ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).Build(), cluster: "a"}
		if err := r.journals(t.Context(), dir); err != nil || len(r.errs) > 0 {
			t.Errorf("%s: %v, %v", name, err, r.errs)
		}
		if open := openEntries(t, path); readNode(t, client).Spec.Unschedulable == test.released || (len(open) == 0) != test.released {
			t.Errorf("%s: the node is cordoned: %t, open are %v; want it released: %t",
				name, readNode(t, client).Spec.Unschedulable, open, test.released)
		}
		if elsewhere, err := OpenElsewhere(path, "a"); err != nil || elsewhere == test.released {
			t.Errorf("%s: open on another cluster: %t (%v)", name, elsewhere, err)
		}
	}
}
