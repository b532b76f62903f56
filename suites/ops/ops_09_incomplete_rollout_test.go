package ops

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// stateOf returns the state of a responding pod with a revision and a version.
func stateOf(name, revision, version string) target.PodState {
	labels := map[string]string{appsv1.ControllerRevisionHashLabelKey: revision}
	return target.PodState{Pod: corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}}, Version: version, Initialized: true}
}

// One pod was deleted after a change of an OnDelete StatefulSet, and the others stayed as they were.
func TestIncompleteRollout(t *testing.T) {
	set := &appsv1.StatefulSet{Name: "vault"}
	set.Status.UpdateRevision = "vault-b"
	set.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
	states := []target.PodState{stateOf("vault-0", "vault-a", "1.21.1"), stateOf("vault-1", "vault-a", "1.21.1"), stateOf("vault-2", "vault-b", "1.21.1")}
	err := match(t, states, beAtLatestRevision(set))
	for _, want := range []string{"vault-b", "vault-0 (vault-a), vault-1 (vault-a) are not", "OnDelete"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	partition := int32(2)
	set.Spec.UpdateStrategy = appsv1.StatefulSetUpdateStrategy{RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: &partition}}
	if err := match(t, states, beAtLatestRevision(set)); err == nil || !strings.Contains(err.Error(), "partition is 2") {
		t.Errorf("%v, want the partition named", err)
	}
	if err := match(t, states[2:], beAtLatestRevision(set)); err != nil {
		t.Errorf("a completed rollout: %v", err)
	}
}

func TestTwoVersionsOfVault(t *testing.T) {
	old := stateOf("vault-0", "a", "1.0.2")
	err := match(t, []target.PodState{old, stateOf("vault-1", "a", "1.2.2"), stateOf("vault-2", "a", "1.2.2")}, runOneVersion())
	if err == nil || !strings.Contains(err.Error(), "1.0.2 on vault-0; 1.2.2 on vault-1, vault-2") {
		t.Errorf("%v, want both versions with their pods", err)
	}
	old.Err = errBounds // any error
	if err := match(t, []target.PodState{old, stateOf("vault-1", "a", "1.2.2")}, runOneVersion()); err != nil {
		t.Errorf("a pod that does not respond: %v", err)
	}
}
