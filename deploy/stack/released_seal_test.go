package stack

import (
	"encoding/json"
	"os"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// Release 86b15dfc rendered the objects for a Cloud KMS seal. Each of them may be all that remains of the stack, and
// a deployment that took it for a Shamir stack could not unseal the data.
func TestReleasedStackKeepsItsSeal(t *testing.T) {
	want := CloudKMS("projects/my-project/locations/europe-west1/keyRings/vault/cryptoKeys/seal")
	set := releasedObject[appsv1.StatefulSet](t, "testdata/86b15dfc/statefulset.json")
	for name, remaining := range map[string]runtime.Object{
		"StatefulSet": set,
		"PVC":         firstClaimOf(set),
		"ConfigMap":   releasedObject[corev1.ConfigMap](t, "testdata/86b15dfc/configmap.json"),
	} {
		t.Run(name, func(t *testing.T) {
			g := NewWithT(t)
			seal, hasData, err := DeployedSeal(t.Context(), client("", remaining), "vault")
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(seal).To(Equal(want))
			g.Expect(hasData).To(Equal(name != "ConfigMap"))
		})
	}
}

func releasedObject[T any](t *testing.T, path string) *T {
	t.Helper()
	text, err := os.ReadFile(path)
	testutil.Must(t, err)
	object := new(T)
	testutil.Must(t, json.Unmarshal(text, object))
	return object
}

// firstClaimOf returns the PVC that Kubernetes creates for the first pod.
func firstClaimOf(set *appsv1.StatefulSet) *corev1.PersistentVolumeClaim {
	claim := set.Spec.VolumeClaimTemplates[0].DeepCopy()
	claim.Name, claim.Namespace = claim.Name+"-"+set.Name+"-0", set.Namespace
	claim.Labels = labels.Merge(claim.Labels, set.Spec.Selector.MatchLabels)
	return claim
}
