package vaulttest

import (
	"testing"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/tenancy"
)

func TestEvidenceHasLogsOnlyFromNamespacesOfTheTest(t *testing.T) {
	for created, wantLogs := range map[string]bool{"shop": true, "another": false} {
		g, pod := NewWithT(t), shopPod("a", "True", 0)
		pod.Spec.Containers = []corev1.Container{{Name: "app"}}
		v := &Vault{Target: &target.Target{Client: fake.NewClientset(pod)}}
		tenant := Tenant{Namespace: "shop", state: &tenantState{names: tenancy.Tenant{Namespace: created}}}
		m := &measurement{
			subjects: map[string]subject{"app": {tenants: []Tenant{tenant}}}, redact: func(log string) string { return log },
		}
		results := map[string]Result{"app": {Restarts: []Restart{{Pod: "a", Container: "app", Log: "a secret"}}}}

		test := v.describeTest(t.Context(), t, m, results, nil)
		g.Expect(len(test.Logs) > 0).To(Equal(wantLogs), "the logs of the pods")
		g.Expect(results["app"].Restarts[0].Log == "a secret").To(Equal(wantLogs), "the log of a restart")
	}
}
