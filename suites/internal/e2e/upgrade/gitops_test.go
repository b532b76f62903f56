//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/thirdparty"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
)

// TestGitOpsWithOnePod is refused before the image is merged. Afterwards it replaces the only pod within the
// default outage budget, without a write to the StatefulSet.
func TestGitOpsWithOnePod(t *testing.T) {
	v := installSetup(t, thirdparty.Setup{Name: "standalone", Replicas: 1, Storage: "file", Vault: *earlier})
	sets := v.found.Client.AppsV1().StatefulSets(thirdparty.Namespace)
	sync := func(patch string) *appsv1.StatefulSet {
		set, err := sets.Patch(t.Context(), "vault", types.StrategicMergePatchType, []byte(patch), metav1.PatchOptions{FieldManager: "argocd-controller"})
		harness.Must(t, err)
		return set
	}
	options := rollout.Options{Check: upgrade.Options{To: images.PortableVault}, PodTimeout: 3 * time.Minute, Logf: t.Logf}

	sync(fmt.Sprintf(`{"metadata":{"annotations":{"argocd.argoproj.io/tracking-id":"vault:apps/StatefulSet:%s/vault"}}}`, thirdparty.Namespace))
	if _, err := rollout.Run(t.Context(), v.found, options); err == nil || !strings.Contains(err.Error(), "Argo CD application vault") {
		t.Fatalf("before the merge: got %v, want a refusal that names Argo CD", err)
	}

	merged := sync(fmt.Sprintf(`{"spec":{"template":{"spec":{"containers":[{"name":"vault","image":"hashicorp/vault:%s"}]}}}}`, images.PortableVault))
	_, pod := v.waitHealthy(t)
	dryRun := options
	dryRun.DryRun = true
	planned, err := rollout.Run(t.Context(), v.found, dryRun)
	harness.Must(t, err)
	show(t, planned)
	if _, still := v.waitHealthy(t); planned.Answer != report.Go || len(planned.DryRun.Pods) != 1 || planned.Clients != nil || still != pod {
		t.Fatalf("dry run: got %s (%v) and plan %+v, want GO, one planned pod, no load and no replaced pod", planned.Answer, planned.Reasons, planned.DryRun)
	}

	r, err := rollout.Run(t.Context(), v.found, options)
	harness.Must(t, err)
	show(t, r)
	if versions, _ := v.waitHealthy(t); r.Answer != report.Go || !slices.Equal(versions, []string{images.PortableVault}) {
		t.Errorf("got %s (%v) with versions %v, want GO", r.Answer, r.Reasons, versions)
	}
	after, err := sets.Get(t.Context(), "vault", metav1.GetOptions{})
	harness.Must(t, err)
	if after.Generation != merged.Generation || len(after.Annotations) != len(merged.Annotations) {
		t.Errorf("the upgrade changed the StatefulSet: generation %d instead of %d, annotations %v", after.Generation, merged.Generation, after.Annotations)
	}
}
