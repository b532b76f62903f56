package run

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/kube"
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
	stack, sandbox := map[string]string{kube.ManagedByLabel: kube.ManagedBy}, map[string]string{target.SandboxLabel: "vault"}
	own, other := given{clients: Clients{Power: powerOf{node: "node"}}}, given{clients: Clients{Power: powerOf{node: "another"}}}
	for name, c := range map[string]struct {
		run                 given
		provider            string
		namespace, workload map[string]string
		want                bool
	}{
		"the stack on the kind cluster":            {own, kind, nil, stack, true},
		"a sandbox":                                {own, kind, sandbox, nil, true},
		"the stack of a Go test":                   {given{opts: conformance.Options{TestNamespace: "uid"}}, gke, nil, stack, true},
		"the stack from vaultproof deploy":         {given{}, gke, stack, stack, false},
		"that stack, with --kind-cluster":          {own, gke, stack, stack, false},
		"the stack on the user's own kind cluster": {other, kind, stack, stack, false},
		"another Vault on the kind cluster":        {own, kind, nil, nil, false},
		"a sandbox's label on another cluster":     {given{}, gke, sandbox, nil, false},
		"a test's namespace that was recreated":    {given{opts: conformance.Options{TestNamespace: "earlier"}}, gke, nil, stack, false},
	} {
		s := given{opts: c.run.opts, clients: c.run.clients, target: &target.Target{Namespace: "vault", StatefulSet: "vault", Client: fake.NewClientset(
			&corev1.Node{Name: "node", Spec: corev1.NodeSpec{ProviderID: c.provider}},
			&corev1.Namespace{Name: "vault", UID: "uid", Labels: c.namespace},
			&appsv1.StatefulSet{Namespace: "vault", Name: "vault", Labels: c.workload},
		)}}.runner()
		if err := s.inspector.detectCapabilities(t.Context()); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := s.plan.permits(conformance.ReplacedVolume | conformance.RenewedCertificate | conformance.NewAuditSalt); got != c.want {
			t.Errorf("%s: irreversible steps are permitted: %t, want %t", name, got, c.want)
		}
	}
}

func TestAnIrreversibleCheckRequiresItsOwnFlag(t *testing.T) {
	for name, c := range map[string]struct {
		effect conformance.Lasting
		opts   conformance.Options
		flag   string // that the result must name; "" if the check runs
	}{
		"a volume, with --yes":             {conformance.ReplacedVolume, conformance.Options{Yes: true, RenewCertificate: true}, "--replace-volume"},
		"a volume, with its flag":          {conformance.ReplacedVolume, conformance.Options{ReplaceVolume: true}, ""},
		"a certificate, with --yes":        {conformance.RenewedCertificate, conformance.Options{Yes: true, ReplaceVolume: true}, "--renew-certificate"},
		"a certificate, with its flag":     {conformance.RenewedCertificate, conformance.Options{RenewCertificate: true}, ""},
		"a check that omits only one step": {conformance.NewAuditSalt | conformance.AuditGap, conformance.Options{ReplaceVolume: true, RenewCertificate: true}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := gomega.NewWithT(t)
			withCatalogue(t)
			ran, newSalt := false, false
			check := checkOf("OWN-01", conformance.Disturbs, func(_ ginkgo.SpecContext, r *conformance.Case) error {
				ran, newSalt = true, r.Permits(conformance.NewAuditSalt)
				return nil
			})
			check.Check.Lasting = c.effect
			s := newTestRun(t)
			s.plan.opts = c.opts
			result := s.checker.runUnrecorded(check, s.prepareCheck)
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
	registry.Checks = []registered{aFault()}
	s := given{failover: true, selected: []string{"RES-01"}, traits: target.Traits{Replicas: 3}, target: &target.Target{}}.runner()
	var prompt strings.Builder
	g.Expect(s.plan.preview().Print(&prompt)).To(gomega.Succeed())
	g.Expect(prompt.String()).To(gomega.ContainSubstring("Lasting effects:\n  - a replaced pod loses"))
	g.Expect(prompt.String()).To(gomega.ContainSubstring("namespace vaultproof-system is created"))
	g.Expect(prompt.String()).NotTo(gomega.ContainSubstring("login probe"))

	s.plan.selected = nil
	g.Expect(s.plan.preview().Lasting).To(gomega.ConsistOf("Vault's audit devices record the run's requests"))
}

// Such a check may delete the pod with its own client.
func TestACustomCheckDoesNotDisruptTheOnlyPodWithoutItsFlag(t *testing.T) {
	for name, c := range map[string]struct {
		opts         conformance.Options
		keepsRunning bool
		want         report.Status
	}{
		"with --yes":             {conformance.Options{Yes: true}, false, report.Skipped},
		"with its flag":          {conformance.Options{RestartOnlyPod: true}, false, report.Passed},
		"one that stops nothing": {conformance.Options{}, true, report.Passed},
	} {
		t.Run(name, func(t *testing.T) {
			withCatalogue(t)
			check := checkOf("OWN-01", conformance.Disturbs, func(ginkgo.SpecContext, *conformance.Case) error { return nil })
			check.Check.Breaks, check.Check.KeepsVaultRunning = "deletes a pod", c.keepsRunning
			s := newTestRun(t)
			s.plan.opts, s.plan.traits.Replicas = c.opts, 1
			gomega.NewWithT(t).Expect(s.checker.runUnrecorded(check, s.prepareCheck).Status).To(gomega.Equal(c.want))
		})
	}
}
