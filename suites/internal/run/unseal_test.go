package run

import (
	"context"
	"errors"
	"net"
	"net/http"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// unreachablePods is the transport of a cluster whose pods accept no connection.
type unreachablePods struct{ http.RoundTripper }

func (unreachablePods) DialPod(context.Context, string, string, int) (net.Conn, error) {
	return nil, errors.New("the pod is unreachable")
}

// The tests of package fault show that a real Vault gets the keys if Allow permits it.
func TestUnsealCoversThePodsThatACustomCheckDeletes(t *testing.T) {
	podWith := func(uid types.UID) *corev1.Pod {
		return &corev1.Pod{
			Namespace: "vault", Name: "vault-0", UID: uid,
			Status: corev1.PodStatus{
				ContainerStatuses: []corev1.ContainerStatus{{Name: "vault", ContainerID: "containerd://" + string(uid)}},
			},
		}
	}
	for name, c := range map[string]struct {
		restarts string
		builtIn  bool
		want     gomega.OmegaMatcher
	}{
		"a custom check":                       {"deletes a standby", false, gomega.Succeed()},
		"a custom check that restarts nothing": {"", false, gomega.Satisfy(owned.IsKept)},
		"a built-in check":                     {"deletes a standby", true, gomega.Satisfy(owned.IsKept)},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			withCatalogue(t)
			s, client, keys := newTestRun(t), fake.NewClientset(podWith("original")), &target.KeyHolder{}
			s.vault.Faults = &fault.Env{Client: client, Namespace: "vault", Container: "vault", Journal: s.vault.Journal}
			vault := &target.Target{
				Config: &rest.Config{Transport: unreachablePods{}}, Client: client, Namespace: "vault", Selector: labels.Everything(),
			}
			g.Expect(s.vault.Faults.NewUnsealer(t.Context(), vault, keys, "target.yaml")).Error().NotTo(gomega.HaveOccurred())

			var decisions []error
			check := good()
			check.ID, check.Restarts = "OWN-01", c.restarts
			customIt(check, conformance.Conformance, func(ctx ginkgo.SpecContext, _ *conformance.Case) error {
				for _, replacement := range []*corev1.Pod{podWith("first"), podWith("second")} {
					decisions = append(decisions, keys.Allow(ctx, replacement))
				}
				return nil
			})
			registered := lookup(check.ID)
			g.Expect(registered.Custom).To(gomega.BeTrue())
			registered.Custom = !c.builtIn
			result := s.checker.runUnrecorded(registered, s.prepareCheck)
			g.Expect(decisions).To(gomega.HaveExactElements(c.want, c.want), result.Reason)
		})
	}
}

func TestRunClaimsToHaveUnsealedPodsOnlyIfItDid(t *testing.T) {
	for count, want := range map[int]int{0: 0, 2: 1} {
		g := gomega.NewWithT(t)
		s := given{log: timeline.New(nil)}.runner()
		s.recorder.recordOwnUnseals(count)
		g.Expect(s.results.conditions).To(gomega.HaveLen(want))
		g.Expect(s.recorder.log.Events()).To(gomega.HaveLen(want))
	}
}

func TestPassThatReliedOnUnsealStatesThat(t *testing.T) {
	g := gomega.NewWithT(t)
	restart, read := good(), good()
	restart.ID, restart.Title, restart.Rehearsal = "OWN-01", "a standby is unsealed", true
	read.ID = "OWN-02"
	withCatalogue(t, restart, read)
	s := given{opts: conformance.Options{Unseal: true}}.runner()
	g.Expect(resultOfCase(s.checker.newCase(restart, nil), nil, 0).Verified).To(gomega.Equal("a standby is unsealed, with --unseal"))
	g.Expect(resultOfCase(s.checker.newCase(read, nil), nil, 0).Verified).To(gomega.BeEmpty())
}
