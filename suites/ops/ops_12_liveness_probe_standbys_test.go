package ops

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestWhatWaitsForAnUnreadyStandby(t *testing.T) {
	staged := appsv1.StatefulSetUpdateStrategy{RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(2))}}
	allAtOnce := appsv1.DeploymentStrategy{RollingUpdate: &appsv1.RollingUpdateDeployment{MaxUnavailable: new(intstr.FromString("100%"))}}
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"ordered with Raft":        {checkStartOrder("", 3, true), "waits for a quorum"},
		"ordered with Consul":      {checkStartOrder("", 3, false), "no pod after the first standby"},
		"two ordered with Consul":  {checkStartOrder("", 2, false), ""},
		"parallel":                 {checkStartOrder(appsv1.ParallelPodManagement, 3, true), ""},
		"a rolling StatefulSet":    {checkStatefulSetRollout(appsv1.StatefulSetUpdateStrategy{}, 3), "stops at the first standby"},
		"OnDelete":                 {checkStatefulSetRollout(appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType}, 3), ""},
		"a partition":              {checkStatefulSetRollout(staged, 3), ""},
		"a rolling Deployment":     {checkDeploymentRollout(appsv1.DeploymentStrategy{}, 3), "never replaces it"},
		"Recreate":                 {checkDeploymentRollout(appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}, 3), ""},
		"all pods may be replaced": {checkDeploymentRollout(allAtOnce, 3), ""},
	} {
		testutil.WantError(t, name, c.err, c.want)
	}
}
