package rollout

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
)

// TestReleasedUpgradeAnnotations reads a StatefulSet whose upgrade a release started and did not finish.
func TestReleasedUpgradeAnnotations(t *testing.T) {
	for _, release := range []string{"994a0ac", "632afa0", "86b15dfc"} {
		t.Run(release, func(t *testing.T) { readUpgradeAnnotations(t, release) })
	}
}

// releasedSet reads the StatefulSet of a release.
func releasedSet(t *testing.T, release string) *set {
	t.Helper()
	text, err := os.ReadFile("testdata/" + release + "/statefulset.json")
	if err != nil {
		t.Fatal(err)
	}
	var live appsv1.StatefulSet
	if err := json.Unmarshal(text, &live); err != nil {
		t.Fatal(err)
	}
	found, _ := cluster(&live)
	s, err := readSet(t.Context(), found, serving(t, nil))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func readUpgradeAnnotations(t *testing.T, release string) {
	s := releasedSet(t, release)
	want := appsv1.StatefulSetUpdateStrategy{Type: rolling, RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(2))}}
	if !s.held || s.snapshot != "/backups/before.snap" || !reflect.DeepEqual(s.strategy, want) {
		t.Errorf("in progress: %t, snapshot %q, original strategy %v; want an upgrade in progress with its snapshot and %v", s.held, s.snapshot, &s.strategy, &want)
	}
}

func TestReleasedUpgradeResumesOnlyOnItsStatefulSet(t *testing.T) {
	g, s := NewWithT(t), releasedSet(t, "86b15dfc")
	unusedPath := filepath.Join(t.TempDir(), "before.snap")
	g.Expect(s.verifyResume(unusedPath)).To(Succeed())

	s.uid = "recreated"
	g.Expect(s.verifyResume(unusedPath)).To(MatchError(ContainSubstring("started on UID 5f0c7a52-")))
}
