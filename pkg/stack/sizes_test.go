package stack

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/deploytest/testutil"
)

func TestSizes(t *testing.T) {
	limit := func(limits string) Patch {
		return podPatch("{containers: [{name: vault, resources: {limits: " + limits + "}}]}")
	}
	drillLimit := Patch{Target: PatchTarget{Kind: "CronJob"},
		Text: "- {op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/resources/limits/memory, value: 2Gi}"}
	for name, c := range map[string]struct {
		overlay string
		earlier bool // the StatefulSet exists, without the annotation
		patches []Patch
		want    string
	}{
		"new":              {"minimal", false, nil, "1 CPU, 4Gi of 4Gi, disk 20Gi; drill 4Gi, disk 20Gi"},
		"new on GKE":       {"gke", false, nil, "1 CPU, 4Gi of 4Gi, disk 20Gi; drill 4Gi, disk 20Gi"},
		"existing":         {"minimal", true, nil, "500m CPU, 128Mi of 1Gi, disk 1Gi; drill 1Gi, disk 10Gi"},
		"existing on GKE":  {"gke", true, nil, "500m CPU, 128Mi of 1Gi, disk 20Gi; drill 1Gi, disk 20Gi"},
		"existing on kind": {"kind", true, nil, "500m CPU, 128Mi of 4Gi, disk 1Gi; drill 4Gi, disk 10Gi"},
		"existing and patched": {"minimal", true, []Patch{limit("{memory: 8Gi}"), sizePatch("50Gi")},
			"500m CPU, 128Mi of 8Gi, disk 50Gi; drill 8Gi, disk 50Gi"},
		"limits below the default requests": {"minimal", false, []Patch{limit("{memory: 2Gi, cpu: 800m}")},
			"800m CPU, 2Gi of 2Gi, disk 20Gi; drill 2Gi, disk 20Gi"},
		"patched drill": {"minimal", false, []Patch{drillLimit}, "1 CPU, 4Gi of 4Gi, disk 20Gi; drill 2Gi, disk 20Gi"},
	} {
		t.Run(name, func(t *testing.T) {
			opts := withPatches(c.patches...)
			opts.Overlay = c.overlay
			cluster := client("")
			if c.earlier {
				cluster = client("", &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: "vault", Namespace: "vault"}})
			}
			for _, deployment := range []string{"first", "second"} {
				objects, err := RenderFor(t.Context(), cluster, opts)
				testutil.Must(t, err)
				s, err := sizesOf(objects)
				testutil.Must(t, err)
				got := fmt.Sprintf("%s CPU, %s of %s, disk %s; drill %s, disk %s", s.vault.Requests.Cpu(),
					s.vault.Requests.Memory(), s.vault.Limits.Memory(), &s.volume, &s.drillMemory, &s.drillDisk)
				if got != c.want {
					t.Errorf("the %s deployment has %s, want %s", deployment, got, c.want)
				}
				cluster = client("", typed(t, objects, "StatefulSet", "vault", &appsv1.StatefulSet{}))
			}
		})
	}
}
