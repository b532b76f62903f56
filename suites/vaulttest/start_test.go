package vaulttest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"k8s.io/apimachinery/pkg/runtime"
	appsv1apply "k8s.io/client-go/applyconfigurations/apps/v1"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

var _, _ T = testing.TB(nil), ginkgo.FullGinkgoTInterface(nil)

func TestStartRefusesBeforeItCreatesAnything(t *testing.T) {
	empty := t.TempDir()
	t.Setenv("PATH", empty)
	t.Setenv("XDG_CACHE_HOME", empty)
	t.Setenv("KUBECONFIG", filepath.Join(empty, "production"))
	g := NewWithT(t)
	patches := testutil.WriteFile(t, filepath.Join(t.TempDir(), "stack.yaml"),
		`patches: [{target: {name: vault-config}, patch: 'data: {extra.hcl: log_level = "verbose"}'}]`)
	five := appsv1apply.StatefulSet("vault", "").WithSpec(appsv1apply.StatefulSetSpec().WithReplicas(5))
	patched := func(patch runtime.ApplyConfiguration) Options {
		return Options{Namespace: "payments", Settings: &Settings{Patches: []runtime.ApplyConfiguration{patch}}}
	}
	for want, opts := range map[string]Options{
		cluster.ErrNoDocker.Error():      {},
		"set Context or Kubeconfig":      {Stack: "stack.yaml"},
		"run only on kind":               {Manifests: "vault.yaml", Context: "staging"},
		"reading Options.Manifests":      {Manifests: "absent.yaml"},
		"KeysFile is for an existing":    {KeysFile: "keys"},
		"describes an existing":          {TargetFile: "target.yaml"},
		"are for an existing Vault":      {TokenFromEnv: true},
		"does not change":                {Context: "staging", VaultVersion: "1.21.4"},
		"is reserved":                    {Namespace: "kube-system"},
		"invalid namespace":              {Namespace: "My Vault"},
		"Settings apply only":            {Context: "staging", Settings: &Settings{}},
		"Settings.Memory is":             {Settings: &Settings{Memory: "2 GB"}},
		"Settings.Volume is":             {Settings: &Settings{Volume: "0"}},
		"Patches[0]: the patch is empty": patched(nil),
		"requires 3 replicas":            patched(five),
		"Settings.Patches[0]: ":          patched(appsv1apply.StatefulSet("valut", "")),
		"at most 4m0s":                   {RecoveryTimeout: time.Hour},
		"only to a test Vault":           {Context: "staging", Fill: "mounts=1"},
		"only the hardened stack":        {Context: "staging", Patches: patches},
		"log_level":                      {Patches: patches},
		"GB of memory":                   {Fill: "data=900GB"},
		"production":                     {Context: "staging"},
	} {
		_, err := start(t.Context(), opts)
		g.Expect(err).To(MatchError(And(ContainSubstring(want), Not(ContainSubstring("\n")))))
	}
	g.Expect(os.ReadDir(empty)).To(BeEmpty())
}

func TestFaultsInASandboxUseTheAcceptedFindings(t *testing.T) {
	v := &Vault{opts: Options{Manifests: "vault.yaml"}, run: conformance.Options{Accepted: "accepted.yaml"}}
	NewWithT(t).Expect(v.faultOptions().Accepted).To(Equal("accepted.yaml"))
}

func TestREADMEShowsTheFirstExample(t *testing.T) {
	g := NewWithT(t)
	example, err := os.ReadFile("../examples/certify/vault_test.go")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(os.ReadFile("../../README.md")).To(ContainSubstring(string(example)))
}

func TestManualShowsTheExampleOfAnOwnImage(t *testing.T) {
	g := NewWithT(t)
	example, err := os.ReadFile("../examples/checkout/checkout_test.go")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(strings.Count(string(example), "\n")).To(BeNumerically("<=", 40))
	_, test, _ := strings.Cut(string(example), "\nfunc ")
	g.Expect(os.ReadFile("../docs/library.md")).To(ContainSubstring("func " + test))
}

func TestALoadHealsTheKeyStoreAsARunDoes(t *testing.T) {
	v := &Vault{clients: run.Clients{CustodySwitch: &secretmanager.Switch{}}}
	if v.faultOptions().KeyStore != v.clients.CustodySwitch {
		t.Error("the load does not get the key store's switch")
	}
}
