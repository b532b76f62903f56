package vaulttest

import (
	"os"
	"path/filepath"
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/client-go/tools/clientcmd"
)

func TestKubeconfigSelectsVaultsCluster(t *testing.T) {
	g, v, test := NewWithT(t), handle(t), &fakeT{}
	v.run.Kubeconfig, v.run.Context = filepath.Join(t.TempDir(), "config"), "staging"
	const text = "{apiVersion: v1, kind: Config, current-context: production, contexts: [{name: production}, {name: staging}]}"
	g.Expect(os.WriteFile(v.run.Kubeconfig, []byte(text), 0o600)).To(Succeed())
	path := v.Kubeconfig(test)
	g.Expect(clientcmd.LoadFromFile(path)).To(HaveField("CurrentContext", "staging"))
	test.end()
	g.Expect(path).NotTo(BeAnExistingFile())
}

func TestApplyRefusesAPodThatUnreachableWouldNotBlock(t *testing.T) {
	v, test := handle(t), &fakeT{}
	v.usage.unreachable.Store(true)
	NewWithT(t).Expect(test.run(func() { v.Apply(test, "a", "") })).To(ContainSubstring("use SealAll"))
}
