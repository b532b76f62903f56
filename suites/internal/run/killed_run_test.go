package run

import (
	"testing"

	. "github.com/onsi/gomega"
	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
)

func TestPlanWarnsAboutWhatOutlivesAKilledRun(t *testing.T) {
	for name, c := range map[string]struct {
		change              conformance.Untimed
		user, sidecar, want string
		admin, unseal       bool
	}{
		"cordon by an admin":            {change: conformance.CordonedNode, admin: true},
		"cordon by the service account": {change: conformance.CordonedNode, user: "system:serviceaccount:vaultproof-system:vaultproof"},
		"cordon by another user":        {change: conformance.CordonedNode, user: "ci", want: "during RES-03, a node stays cordoned"},
		"Role by another user":          {change: conformance.RestrictedRole, user: "ci", want: "cannot label its pods"},
		"hold with a new sidecar":       {change: conformance.HeldPod, sidecar: "bootstrap:v0.10.0"},
		"hold with an old sidecar":      {change: conformance.HeldPod, sidecar: "bootstrap:v0.9.0", want: "a pod can stay sealed"},
		"disabled keys":                 {change: conformance.DisabledKeys, admin: true, want: "enables the unseal keys"},
		"manual unsealing":              {unseal: true, want: "restarted pods stay sealed"},
	} {
		t.Run(name, func(t *testing.T) {
			withCatalogue(t)
			check := checkOf("RES-03", conformance.Disturbs, passes)
			check.Check.Untimed = c.change
			registry.Checks = append(registry.Checks, check)
			client := fake.NewClientset(&corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "sidecar", Image: c.sidecar}}}})
			client.PrependReactor("create", "*", func(action k8stesting.Action) (bool, runtime.Object, error) {
				review := action.(k8stesting.CreateAction).GetObject()
				switch review := review.(type) {
				case *authenticationv1.SelfSubjectReview:
					review.Status.UserInfo.Username = c.user
				case *authorizationv1.SelfSubjectAccessReview:
					review.Status.Allowed = c.admin
				}
				return true, review, nil
			})
			s := newTestRun(t)
			s.vault.target = &target.Target{Client: client, SidecarContainer: "sidecar", Selector: labels.Everything()}
			s.plan.opts.Unseal, s.plan.traits.Unsealing = c.unseal, target.UnsealManual
			want := BeEmpty()
			if c.want != "" {
				want = ConsistOf(ContainSubstring(c.want))
			}
			NewWithT(t).Expect(s.inspector.recoveryWarnings(t.Context(), Plan{Disruptions: []Disruption{{Check: "RES-03"}}})).To(want)
		})
	}
}
