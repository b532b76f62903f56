package isolation

import (
	"testing"

	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestNoBudgetSuitsUnreadyStandbys(t *testing.T) {
	one, all := new(intstr.FromInt(1)), new(intstr.FromString("100%"))
	for name, c := range map[string]struct {
		spec policyv1.PodDisruptionBudgetSpec
		want string
	}{
		"the chart's":    {policyv1.PodDisruptionBudgetSpec{MaxUnavailable: one}, "no pod can be evicted"},
		"AlwaysAllow":    {policyv1.PodDisruptionBudgetSpec{MaxUnavailable: one, UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow)}, "the active pod can never be evicted"},
		"minAvailable 1": {policyv1.PodDisruptionBudgetSpec{MinAvailable: one}, "the active pod can never be evicted"},
		"no limit":       {policyv1.PodDisruptionBudgetSpec{MaxUnavailable: all}, "can evict all pods at once"},
	} {
		testutil.WantError(t, name, withUnreadyStandbys([]policyv1.PodDisruptionBudget{{Spec: c.spec}}, 3), c.want)
	}
	testutil.WantError(t, "none", withUnreadyStandbys(nil, 3), "one would block drains instead")
}
