package preflight

import (
	"context"
	"slices"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/runtime"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/access/accesstest"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
)

func TestEveryMissingKubernetesPermissionIsNamed(t *testing.T) {
	g := NewWithT(t)
	vault, client := defaultDeny()
	denied := []string{"list externalsecrets/ "} // the cluster does not have this kind
	client.PrependReactor("create", "selfsubjectaccessreviews", func(action k8stesting.Action) (bool, runtime.Object, error) {
		review := action.(k8stesting.CreateAction).GetObject().(*authorizationv1.SelfSubjectAccessReview)
		a := review.Spec.ResourceAttributes
		review.Status.Allowed = !slices.Contains(denied, a.Verb+" "+a.Resource+"/"+a.Subresource+" "+a.Namespace)
		return true, review, nil
	})
	g.Expect(Roles(t.Context(), vault)).To(BeZero())

	denied = []string{"patch nodes/ ", "create pods/eviction secrets", "create pods/portforward vaultproof-system"}
	found := Roles(t.Context(), vault)
	g.Expect(found.Blockers).To(ConsistOf(MatchRegexp(`create pods/portforward in vaultproof-system.*load.yaml`)))
	g.Expect(found.Notes).To(ConsistOf(MatchRegexp(`patch nodes; create pods/eviction in secrets.*failover.yaml`)))
}

func TestEveryMissingVaultPermissionIsNamed(t *testing.T) {
	server := testvault.NewHost(t).Server("vault") // testvault.Start allows root generation without a token
	server.Configure("")
	server.Start()
	g, vault := NewWithT(t), server.Initialize()
	user := vault.Client(accesstest.Token(t, vault.Root(), access.Failover))
	shares := func(_ context.Context, n int) (keys [][]byte, _ error) {
		for _, key := range vault.Keys.KeysB64[:n] {
			keys = append(keys, []byte(key))
		}
		return keys, nil
	}
	generateRoot := func() error {
		_, err := ceremony.Root(t.Context(), user, shares, []byte(user.Token()))
		return err
	}
	remove := func(paths ...string) {
		policy := access.Failover.Policy()
		for _, path := range paths {
			policy = strings.ReplaceAll(policy, `"`+path, `"unused/`+path)
		}
		testutil.Must(t, vault.Root().Sys().PutPolicy(accesstest.Policy, policy))
	}
	g.Expect(policyOf(t.Context(), vault.Root(), true)).To(BeZero())
	g.Expect(policyOf(t.Context(), user, true)).To(BeZero())
	g.Expect(generateRoot()).To(Succeed(), "--unseal must work with the documented policy")

	remove("sys/generate-root/")
	g.Expect(policyOf(t.Context(), user, false)).To(BeZero())
	want := BeZero() // before Vault 2.0
	err := generateRoot()
	if err != nil {
		want = HaveField("Blockers", ConsistOf(ContainSubstring("update on sys/generate-root/update")))
	}
	g.Expect(policyOf(t.Context(), user, true)).To(want)

	remove("sys/audit", "auth/token/create/vaultproof-probe", "sys/plugins/catalog/")
	found, err := policyOf(t.Context(), user, false)
	testutil.Must(t, err)
	g.Expect(found.Blockers).To(ConsistOf(ContainSubstring("update on auth/token/create/vaultproof-probe*")))
	g.Expect(found.Notes).To(ConsistOf(ContainSubstring("sudo on sys/audit"), ContainSubstring("sudo on sys/plugins/catalog/*")))
}
