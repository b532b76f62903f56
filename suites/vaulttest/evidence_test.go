package vaulttest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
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

// TestEvidenceFailsWithItsTest runs itself in another process, where the tests and specs named "fails" fail.
func TestEvidenceFailsWithItsTest(t *testing.T) {
	const variable = "VAULTTEST_FAILING"
	if os.Getenv(variable) != "" {
		runTestsWithEvidence(t)
		return
	}
	g := NewWithT(t)
	program, err := os.Executable()
	g.Expect(err).NotTo(HaveOccurred())
	child := exec.CommandContext(t.Context(), program, "-test.run=^"+t.Name()+"$")
	child.Env, child.Dir = append(os.Environ(), variable+"=yes"), t.TempDir()
	out, err := child.CombinedOutput()
	g.Expect(err).To(HaveOccurred())

	for test, fails := range map[string]bool{
		"plain-passes": false, "plain-fails": true, "parent": true,
		"spec-passes": false, "spec-fails": true, "healthy-first": false, "shared-first": true,
	} {
		dirs, err := filepath.Glob(filepath.Join(child.Dir, "artifacts", "tests", "*-"+test))
		g.Expect(err).NotTo(HaveOccurred())
		g.Expect(dirs).To(HaveLen(1), "%s:\n%s", test, out)
		page, junit := ContainSubstring(">Passed</h1>"), Not(ContainSubstring("<failure"))
		if fails {
			page, junit = ContainSubstring(">Not certified</h1>"), ContainSubstring("<failure")
		}
		g.Expect(os.ReadFile(filepath.Join(dirs[0], report.HTMLFile))).To(page, test)
		g.Expect(os.ReadFile(filepath.Join(dirs[0], report.JUnitFile))).To(junit, test)
		g.Expect(os.ReadFile(filepath.Join(dirs[0], report.JSONFile))).NotTo(ContainSubstring("a password"), test)
	}
}

func runTestsWithEvidence(t *testing.T) {
	v := &Vault{faults: &measure.Vault{Target: &target.Target{}}}
	save := func(test T) {
		err := v.saveTenantEvidence(t.Context(), test, &measurement{}, measure.Injection{}, nil, nil)
		if err != nil {
			test.Fatalf("%v", err)
		}
	}
	t.Run("plain-passes", func(t *testing.T) { save(t) })
	t.Run("plain-fails", func(t *testing.T) {
		save(t)
		t.Fatal("a password")
	})
	t.Run("parent", func(t *testing.T) {
		save(t)
		t.Run("fails", func(t *testing.T) { t.Error("a password") })
	})

	ginkgo.It("spec passes", func() { save(ginkgo.GinkgoT()) })
	ginkgo.It("spec fails", func() {
		save(ginkgo.GinkgoT())
		ginkgo.Fail("a password")
	})
	ginkgo.Describe("healthy", ginkgo.Ordered, func() {
		ginkgo.BeforeAll(func() { save(ginkgo.GinkgoT()) })
		ginkgo.It("first", func() {})
	})
	ginkgo.Describe("shared", ginkgo.Ordered, ginkgo.ContinueOnFailure, func() {
		ginkgo.BeforeAll(func() { save(ginkgo.GinkgoT()) })
		ginkgo.It("first", func() {})
		ginkgo.It("fails", func() { ginkgo.Fail("a password") })
		ginkgo.It("last", func() {})
	})
	ginkgo.RunSpecs(t, "evidence")
}

func TestALoggedSecretIsAnExposureWithAReadableTitle(t *testing.T) {
	g := NewWithT(t)
	vault := measure.On(&target.Target{}, measure.Options{Artifacts: t.TempDir()})
	evidence, err := vault.Save(measure.Test{Name: t.Name()}, measure.Injection{}, nil)
	g.Expect(err).NotTo(HaveOccurred())
	Result{evidence: evidence}.addFinding(t, Finding{App: "logtoken", Problem: SecretLogged, Cause: "it is verbose"})

	saved, err := report.Load(filepath.Dir(evidence.Page()))
	g.Expect(err).NotTo(HaveOccurred())
	risks, _ := saved.Risks()
	g.Expect(risks).To(ConsistOf(HaveField("Consequence", report.Exposure)))
	g.Expect(os.ReadFile(evidence.Page())).To(ContainSubstring("logtoken, secret logged"))
}
