package fault

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/chaos-mesh/chaos-mesh/api/v1alpha1"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	ctrlfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

func TestRenewalReplacesAPartitionWithoutLengtheningIt(t *testing.T) {
	g := NewWithT(t)
	fastSettling(t)
	chaos := ctrlfake.NewClientBuilder().WithScheme(chaosScheme(t)).WithInterceptorFuncs(settling).Build()
	objects := func() []v1alpha1.NetworkChaos {
		var list v1alpha1.NetworkChaosList
		g.Expect(chaos.List(t.Context(), &list)).To(Succeed())
		return list.Items
	}
	vault := podWith("vault", "vault-0", nil)
	env := &Env{Client: fake.NewClientset(&vault, daemonAt("a1")), Chaos: chaos, Namespace: "vault", RunID: "r"}
	hit, err := (&ZoneLoss{Env: env, Pods: []string{"vault-0"}, Duration: time.Minute}).Inject(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	first := objects()[0]
	g.Expect(Renew(t.Context(), hit)).To(Succeed())
	g.Expect(objects()).To(ConsistOf(And(HaveField("Spec", first.Spec), HaveField("Name", Not(Equal(first.Name))))))
	g.Expect(hit.Recover(t.Context())).To(Succeed())
	g.Expect(objects()).To(BeEmpty())
}

func TestRenewalStartsANodesTimerBeforeItCancelsTheLast(t *testing.T) {
	g := NewWithT(t)
	vault, daemon := podWith("vault", "vault-0", nil), daemonAt("a1")
	daemon.Spec.Containers = []corev1.Container{{Name: "chaos-daemon"}}
	env := &Env{Client: fake.NewClientset(&vault, daemon), Namespace: "vault"}
	var calls []string
	env.commands = func(_ context.Context, c kube.Command) (string, error) {
		switch c.Args[2] {
		case detachScript:
			calls = append(calls, "start after "+c.Args[4])
			return strconv.Itoa(len(calls)), nil
		case cancelScript:
			calls = append(calls, "cancel "+c.Args[4])
		}
		return "", nil
	}
	change := nodeAction{keep: func(context.Context) (string, error) {
		calls = append(calls, "keep")
		return "", nil
	}}
	action, _, err := nodeContainer{env: env, pod: &vault, node: "a1"}.startAction(t.Context(), change, time.Minute, change.keep)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(Renew(t.Context(), &diskSlowed{nodeAction: action})).To(Succeed())
	g.Expect(action.Recover(t.Context())).To(Succeed())
	g.Expect(calls).To(HaveExactElements("start after 60", "keep", "start after 60", "cancel 1", "keep", "cancel 3"))
}
