package conformance

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// powerOf controls a kind cluster that has only this node.
type powerOf struct {
	fault.NodePower
	node string
}

func (p powerOf) State(_ context.Context, node string) (bool, error) {
	if node != p.node {
		return false, errors.New("not a node of the kind cluster")
	}
	return true, nil
}

func TestWhichVaultWasCreatedForTesting(t *testing.T) {
	const kind, gke = "kind://docker/x/node", "gce://project/zone/node"
	stack, sandbox := map[string]string{target.ManagedBy: target.ManagedByValue}, map[string]string{target.SandboxLabel: "vault"}
	own, other := Options{Power: powerOf{node: "node"}}, Options{Power: powerOf{node: "another"}}
	for name, c := range map[string]struct {
		opts                Options
		provider            string
		namespace, workload map[string]string
		want                bool
	}{
		"the stack on the kind cluster":            {own, kind, nil, stack, true},
		"a sandbox":                                {own, kind, sandbox, nil, true},
		"the stack of a Go test":                   {Options{TestNamespace: "uid"}, gke, nil, stack, true},
		"the stack from vaultproof deploy":         {Options{}, gke, stack, stack, false},
		"that stack, with --kind-cluster":          {own, gke, stack, stack, false},
		"the stack on the user's own kind cluster": {other, kind, stack, stack, false},
		"another Vault on the kind cluster":        {own, kind, nil, nil, false},
		"a sandbox's label on another cluster":     {Options{}, gke, sandbox, nil, false},
		"a test's namespace that was recreated":    {Options{TestNamespace: "earlier"}, gke, nil, stack, false},
	} {
		s := &session{opts: c.opts, target: &target.Target{Namespace: "vault", StatefulSet: "vault", Client: fake.NewClientset(
			&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node"}, Spec: corev1.NodeSpec{ProviderID: c.provider}},
			&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "vault", UID: "uid", Labels: c.namespace}},
			&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "vault", Name: "vault", Labels: c.workload}},
		)}}
		if err := s.detectCapabilities(t.Context()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := s.permits(ReplacedVolume | RenewedCertificate | NewAuditSalt); got != c.want {
			t.Errorf("%s: irreversible steps are permitted: %t, want %t", name, got, c.want)
		}
	}
}

func TestAnIrreversibleCheckRequiresItsOwnFlag(t *testing.T) {
	for name, c := range map[string]struct {
		effect Lasting
		opts   Options
		flag   string // that the result must name; "" if the check runs
	}{
		"a volume, with --yes":             {ReplacedVolume, Options{Yes: true, RenewCertificate: true}, "--replace-volume"},
		"a volume, with its flag":          {ReplacedVolume, Options{ReplaceVolume: true}, ""},
		"a certificate, with --yes":        {RenewedCertificate, Options{Yes: true, ReplaceVolume: true}, "--renew-certificate"},
		"a certificate, with its flag":     {RenewedCertificate, Options{RenewCertificate: true}, ""},
		"a check that omits only one step": {NewAuditSalt | AuditGap, Options{ReplaceVolume: true, RenewCertificate: true}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			withCatalogue(t)
			ran, newSalt := false, false
			check := checkOf("OWN-01", Disturbs, func(_ ginkgo.SpecContext, r *Case) error {
				ran, newSalt = true, r.Permits(NewAuditSalt)
				return nil
			})
			check.check.Lasting = c.effect
			s := newTestSession(t)
			s.opts = c.opts
			result := s.runUnrecorded(check)
			g.Expect(ran).To(gomega.Equal(c.flag == ""))
			g.Expect(result.Status == report.Skipped).To(gomega.Equal(!ran))
			g.Expect(result.Reason).To(gomega.ContainSubstring(c.flag))
			g.Expect(newSalt).To(gomega.BeFalse())
		})
	}
}

func TestThePromptListsTheLastingEffectsOfTheRun(t *testing.T) {
	g := gomega.NewWithT(t)
	withCatalogue(t)
	catalogue = []registered{aFault()}
	s := &session{failover: true, selected: []string{"RES-01"}, traits: target.Traits{Replicas: 3}, target: &target.Target{}}
	var prompt strings.Builder
	g.Expect(s.plan().Print(&prompt)).To(gomega.Succeed())
	g.Expect(prompt.String()).To(gomega.ContainSubstring("Lasting effects:\n  - a replaced pod loses"))
	g.Expect(prompt.String()).To(gomega.ContainSubstring("namespace vaultproof-system is created"))
	g.Expect(prompt.String()).NotTo(gomega.ContainSubstring("login probe"))

	s.selected = nil
	g.Expect(s.plan().Lasting).To(gomega.ConsistOf("Vault's audit devices record the run's requests"))
}

// Such a check may delete the pod with its own client.
func TestACustomCheckDoesNotDisruptTheOnlyPodWithoutItsFlag(t *testing.T) {
	for name, c := range map[string]struct {
		opts         Options
		keepsRunning bool
		want         report.Status
	}{
		"with --yes":             {Options{Yes: true}, false, report.Skipped},
		"with its flag":          {Options{RestartOnlyPod: true}, false, report.Passed},
		"one that stops nothing": {Options{}, true, report.Passed},
	} {
		t.Run(name, func(t *testing.T) {
			withCatalogue(t)
			check := checkOf("OWN-01", Disturbs, func(ginkgo.SpecContext, *Case) error { return nil })
			check.check.Breaks, check.check.KeepsVaultRunning = "deletes a pod", c.keepsRunning
			s := newTestSession(t)
			s.opts, s.traits.Replicas = c.opts, 1
			gomega.NewWithT(t).Expect(s.runUnrecorded(check).Status).To(gomega.Equal(c.want))
		})
	}
}
