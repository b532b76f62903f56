package stack

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestSizes(t *testing.T) {
	limit := func(limits string) Patch {
		return podPatch("{containers: [{name: vault, resources: {limits: " + limits + "}}]}")
	}
	drillLimit := Patch{Target: PatchTarget{Kind: "CronJob"},
		Text: "- {op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/resources/limits/memory, value: 2Gi}"}
	const (
		production = "1 CPU, 4Gi of 4Gi, disk 20Gi; drill 4Gi, disk 20Gi"
		former     = "500m CPU, 128Mi of 1Gi, disk 1Gi; drill 1Gi, disk 10Gi; warning"
	)
	// deployed returns a cluster with a StatefulSet and one of its PVCs.
	deployed := func(annotation, cpu, memory, limit, volume string) *fake.Clientset {
		objects, err := Render(testOptions())
		testutil.Must(t, err)
		set := typed(t, objects, "StatefulSet", "vault", &appsv1.StatefulSet{})
		set.Annotations[sizesAnnotation] = annotation
		set.Status.CurrentRevision, set.Status.UpdateRevision = "a", "a"
		set.Spec.Template.Spec.Containers[0].Resources = corev1.ResourceRequirements{
			Requests: corev1.ResourceList{"cpu": resource.MustParse(cpu), "memory": resource.MustParse(memory)},
			Limits:   corev1.ResourceList{"memory": resource.MustParse(limit)},
		}
		set.Spec.VolumeClaimTemplates[0].Spec.Resources.Requests["storage"] = resource.MustParse(volume)
		claim := set.Spec.VolumeClaimTemplates[0].DeepCopy()
		claim.Name, claim.Namespace = "data-vault-0", "vault"
		return client("", set, claim)
	}
	earlier := func(volume string) *fake.Clientset { return deployed("", "500m", "128Mi", "1Gi", volume) }
	current := func(volume string) *fake.Clientset { return deployed("production", "1", "4Gi", "4Gi", volume) }
	deleted := func(c *fake.Clientset) *fake.Clientset {
		testutil.Must(t, c.AppsV1().StatefulSets("vault").Delete(t.Context(), "vault", metav1.DeleteOptions{}))
		return c
	}
	removed := func(c *fake.Clientset) *fake.Clientset {
		testutil.Must(t, NoteImage(t.Context(), c, "vault"))
		return deleted(c)
	}
	for name, c := range map[string]struct {
		overlay string
		cluster *fake.Clientset
		patches []Patch
		want    string
	}{
		"new":              {"minimal", client(""), nil, production},
		"new on GKE":       {"gke", client(""), nil, "500m CPU, 4Gi of 4Gi, disk 20Gi; drill 4Gi, disk 20Gi"},
		"existing":         {"minimal", earlier("1Gi"), nil, former},
		"existing on GKE":  {"gke", earlier("20Gi"), nil, "500m CPU, 128Mi of 1Gi, disk 20Gi; drill 1Gi, disk 20Gi; warning"},
		"existing on kind": {"kind", earlier("1Gi"), nil, "500m CPU, 128Mi of 4Gi, disk 1Gi; drill 4Gi, disk 10Gi"},
		"existing and patched": {"minimal", earlier("1Gi"), []Patch{limit("{memory: 8Gi}"), sizePatch("50Gi")},
			"500m CPU, 128Mi of 8Gi, disk 50Gi; drill 8Gi, disk 50Gi"},
		"unrelated patch":      {"minimal", earlier("1Gi"), []Patch{podPatch("{priorityClassName: high}")}, former},
		"existing and lowered": {"minimal", deployed("", "100m", "64Mi", "256Mi", "1Gi"), nil, former},
		"new and lowered":      {"minimal", deployed("production", "500m", "128Mi", "1Gi", "20Gi"), nil, production},
		"annotation removed":   {"minimal", deployed("", "1", "4Gi", "4Gi", "20Gi"), nil, production},
		"annotation removed, less CPU": {"minimal", deployed("", "500m", "4Gi", "4Gi", "20Gi"), nil,
			"500m CPU, 4Gi of 4Gi, disk 20Gi; drill 4Gi, disk 20Gi"},
		"existing and deleted": {"minimal", deleted(earlier("1Gi")), nil, former},
		"existing and removed on GKE": {"gke", removed(earlier("20Gi")), nil,
			"500m CPU, 128Mi of 4Gi, disk 20Gi; drill 4Gi, disk 20Gi"},
		"new and deleted": {"minimal", deleted(current("20Gi")), nil, production},
		"new and removed": {"minimal", removed(current("1Gi")), nil, production},
		"limits below the default requests": {"minimal", client(""), []Patch{limit("{memory: 2Gi, cpu: 800m}")},
			"800m CPU, 2Gi of 2Gi, disk 20Gi; drill 2Gi, disk 20Gi"},
		"patched drill": {"minimal", client(""), []Patch{drillLimit}, "1 CPU, 4Gi of 4Gi, disk 20Gi; drill 2Gi, disk 20Gi"},
	} {
		t.Run(name, func(t *testing.T) {
			opts := withPatches(c.patches...)
			opts.Overlay, opts.Disposable = c.overlay, true // some of the PVCs record no version
			cluster := c.cluster
			for _, deployment := range []string{"first", "second"} {
				objects, err := RenderFor(t.Context(), cluster, opts)
				testutil.Must(t, err)
				s, err := sizesOf(objects)
				testutil.Must(t, err)
				got := fmt.Sprintf("%s CPU, %s of %s, disk %s; drill %s, disk %s", s.vault.Requests.Cpu(),
					s.vault.Requests.Memory(), s.vault.Limits.Memory(), &s.volume, &s.drillMemory, &s.drillDisk)
				var log strings.Builder
				testutil.Must(t, WarnOfLowLimit(slog.New(slog.NewTextHandler(&log, nil)), objects))
				if log.Len() > 0 {
					got += "; warning"
				}
				if got != c.want {
					t.Errorf("the %s deployment has %s, want %s", deployment, got, c.want)
				}
				cluster = client("", typed(t, objects, "StatefulSet", "vault", &appsv1.StatefulSet{}))
			}
		})
	}
}
