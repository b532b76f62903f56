package stack

import (
	"net/netip"
	"testing"

	. "github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func printedManifests(t *testing.T, opts Options) kube.Objects {
	t.Helper()
	opts.Disposable = true
	objects, err := Manifests(opts, []netip.AddrPort{netip.MustParseAddrPort("10.96.0.1:443")})
	NewWithT(t).Expect(err).NotTo(HaveOccurred())
	return objects
}

func TestManifestsUseOnDeleteUnlessAPatchSelectsAStrategy(t *testing.T) {
	type strategy = appsv1.StatefulSetUpdateStrategy
	onDelete, rolling := strategy{Type: "OnDelete"}, strategy{Type: "RollingUpdate"}
	staged := strategy{
		Type: "RollingUpdate", RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(2))},
	}
	for name, c := range map[string]struct {
		patch string
		want  strategy
	}{
		"no patch":         {"", onDelete},
		"another field":    {"spec: {minReadySeconds: 5}", onDelete},
		"OnDelete":         {"spec: {updateStrategy: {type: OnDelete}}", onDelete},
		"RollingUpdate":    {"spec: {updateStrategy: {type: RollingUpdate}}", rolling},
		"a JSON patch":     {"- {op: replace, path: /spec/updateStrategy/type, value: RollingUpdate}", rolling},
		"only a partition": {"spec: {updateStrategy: {rollingUpdate: {partition: 2}}}", staged},
	} {
		t.Run(name, func(t *testing.T) {
			opts := testOptions()
			if c.patch != "" {
				opts.Patches = []Patch{{Target: vaultSet, Text: c.patch}}
			}
			set := typed(t, printedManifests(t, opts), "StatefulSet", "vault", &appsv1.StatefulSet{})
			NewWithT(t).Expect(set.Spec.UpdateStrategy).To(Equal(c.want))
		})
	}
}

func TestManifestsHaveThePodsOfADeployment(t *testing.T) {
	g := NewWithT(t)
	patches := []Patch{sizePatch("50Gi"), podPatch("{containers: [{name: vault, resources: {limits: {memory: 5Gi}}}]}")}
	printed, deployed := printedManifests(t, withPatches(patches...)), renderPatched(t, patches...)
	g.Expect(typed(t, printed, "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template).
		To(Equal(typed(t, deployed, "StatefulSet", "vault", &appsv1.StatefulSet{}).Spec.Template))
	g.Expect(typed(t, printed, "CronJob", drillName, &batchv1.CronJob{})).
		To(Equal(typed(t, deployed, "CronJob", drillName, &batchv1.CronJob{})))
}

// Flux replaces ${NAME} and $$. The other objects stay available for variables that a user's patch adds.
func TestManifestsDisableFluxSubstitutionWhereItWouldChangeThem(t *testing.T) {
	g := NewWithT(t)
	for _, overlay := range overlays() {
		opts := testOptions()
		opts.Overlay = overlay
		for _, object := range printedManifests(t, opts) {
			if object.GetKind() == "StatefulSet" {
				g.Expect(object.GetAnnotations()).To(HaveKeyWithValue("kustomize.toolkit.fluxcd.io/substitute", "disabled"))
				continue
			}
			g.Expect(object.MarshalJSON()).NotTo(MatchRegexp(`\$[{$]`), "%s: %s", overlay, kube.String(object))
		}
	}
}

func TestManifestsProtectDataAndSharedObjectsFromPruning(t *testing.T) {
	g := NewWithT(t)
	// The annotations of a volumeClaimTemplate are immutable, so a change would break the sync of an existing stack.
	want := map[string]string{
		"argocd.argoproj.io/sync-options":    "Prune=false,Delete=false",
		"argocd.argoproj.io/compare-options": "IgnoreExtraneous",
		"kustomize.toolkit.fluxcd.io/prune":  "disabled",
	}
	for _, overlay := range overlays() {
		opts := testOptions()
		opts.Overlay = overlay
		objects := printedManifests(t, opts)
		var outside []string
		for _, object := range objects {
			if object.GetNamespace() != opts.Namespace {
				outside = append(outside, object.GetKind())
				g.Expect(object.GetAnnotations()).To(Equal(want), "%s: %s", overlay, kube.String(object))
			}
		}
		g.Expect(outside).To(ConsistOf("Namespace", "PriorityClass"), overlay)
		set := typed(t, objects, "StatefulSet", "vault", &appsv1.StatefulSet{})
		g.Expect(set.Spec.VolumeClaimTemplates[0].Annotations).To(Equal(want), overlay)
	}
}
