package kube

import (
	"testing"

	. "github.com/onsi/gomega"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/base/owned"
)

func TestNoTestClaimsAReleasedNamespace(t *testing.T) {
	g, client := NewWithT(t), fake.NewClientset()
	g.Expect(ReleaseNamespace(t.Context(), client, "vault")).To(Succeed(), "before it exists")
	g.Expect(ClaimNamespace(t.Context(), client, "vault")).NotTo(BeNil())
	g.Expect(ReleaseNamespace(t.Context(), client, "vault")).To(Succeed())
	_, err := ClaimNamespace(t.Context(), client, "vault")
	g.Expect(err).To(MatchError(ErrForeign))
}

func TestVerifyNamespaceComparesTheUID(t *testing.T) {
	g, client := NewWithT(t), fake.NewClientset()
	created, err := ClaimNamespace(t.Context(), client, "vault")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(VerifyNamespace(t.Context(), client, created)).To(Succeed())
	created.UID = "an earlier namespace"
	g.Expect(VerifyNamespace(t.Context(), client, created)).To(MatchError(owned.IsKept, "IsKept"))
	g.Expect(VerifyNamespace(t.Context(), fake.NewClientset(), created)).To(Succeed(), "after its deletion")
}
