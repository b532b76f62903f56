package bootstrap

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestIAMMemberMatching(t *testing.T) {
	const gke = "//iam.googleapis.com/projects/1/locations/global/workloadIdentityPools/p.svc.id.goog/"
	who := grantee{account{"vault", "default"}, "u-1", "old@p.iam.gserviceaccount.com"}
	for member, want := range map[string]bool{
		"principal:" + gke + "subject/ns/vault/sa/default":                                                                 true,
		"principal:" + gke + "subject/ns/vault/sa/vault":                                                                   false,
		"principal:" + gke + "subject/ns/vault/sa/default2":                                                                false,
		"principalSet:" + gke + "namespace/vault":                                                                          true,
		"principalSet:" + gke + "namespace/vault-b":                                                                        false,
		"principalSet:" + gke + "kubernetes.cluster/https://container.googleapis.com/v1/projects/p/locations/l/clusters/c": true,
		"principalSet:" + gke + "*":                                                                                        true,
		"principal:" + gke + "kubernetes.serviceaccount.uid/u-1":                                                           true,
		"principal:" + gke + "kubernetes.serviceaccount.uid/u-2":                                                           false,
		"serviceAccount:p.svc.id.goog[vault/default]":                                                                      true,
		"serviceAccount:p.svc.id.goog[vault/vault]":                                                                        false,
		"serviceAccount:old@p.iam.gserviceaccount.com":                                                                     true,
		"serviceAccount:":       false,
		"allUsers":              true,
		"allAuthenticatedUsers": true,
		"user:ann@example.com":  false,
		"deleted:" + "principal:" + gke + "subject/ns/vault/sa/default": false,
	} {
		if got := who.is(member); got != want {
			t.Errorf("%s means %s: %v, want %v", member, who, got, want)
		}
	}
	if (grantee{}).is("serviceAccount:") {
		t.Error("an account without a Google service account matches an empty member")
	}
}

func TestConditionsOnNames(t *testing.T) {
	const claim = "projects/123/secrets/vault-init-claim"
	for _, c := range []struct {
		condition, secret string
		covers, unclear   bool
	}{
		{"", "vault-root-token", true, false},
		{`resource.name == "` + claim + `" || resource.name.startsWith("` + claim + `/versions/")`, "vault-init-claim", true, false},
		{`resource.name == "` + claim + `" || resource.name.startsWith("` + claim + `/versions/")`, "vault-unseal-share-0", false, false},
		{`(resource.name.startsWith('projects/123/secrets/vault-'))`, "vault-unseal-share-0", true, false},
		{`resource.name.startsWith("projects/123/secrets/vault-")`, "not-vault-unseal-share-0", false, false},
		{`!resource.name.startsWith("projects/123/secrets/vault-")`, "vault-unseal-share-0", false, true},
		{`resource.name.startsWith("projects/123/secrets/vault-") && request.time < timestamp("2027-01-01T00:00:00Z")`, "vault-unseal-share-0", false, true},
		{`request.time < timestamp("2027-01-01T00:00:00Z")`, "vault-unseal-share-0", false, true},
	} {
		if got, err := covers(c.condition, c.secret); got != c.covers || (err != nil) != c.unclear {
			t.Errorf("%s covers %s: %v, %v", c.condition, c.secret, got, err)
		}
	}
}

// TestPolicyEvaluationMatchesTheServer compares the permissions derived from the policies of a Secret Manager
// emulator with those that the emulator reports to each account.
func TestPolicyEvaluationMatchesTheServer(t *testing.T) {
	h := secretmanagertest.Start(t)
	h.GrantSidecar()
	h.Grant("ops", "auditor", secretmanager.RoleViewer, "")
	owner := h.Client(h.Config("vault", "vault"))
	v := &accessTest{config: h.Config("ops", "auditor"), prefix: "vault", secrets: []string{"vault-unseal-share-0", "vault-root-token"}, vault: account{"vault", "vault"}}
	var accounts []corev1.ServiceAccount
	for _, a := range append(v.otherAccounts(), v.vault) {
		accounts = append(accounts, corev1.ServiceAccount{Namespace: a.namespace, Name: a.name})
	}
	known, err := grantees(t.Context(), &target.Target{Client: fake.NewClientset(&corev1.ServiceAccountList{Items: accounts})}, append(v.otherAccounts(), v.vault, account{"gone", "gone"}))
	if err != nil || len(known) != 4 {
		t.Fatalf("grantees %v, error %v", known, err)
	}
	for _, secret := range v.secrets {
		if err := owner.Create(t.Context(), secret); err != nil {
			t.Fatal(err)
		}
	}
	evaluateAccess := func() error {
		t.Helper()
		p, err := v.readPolicies(t.Context(), known)
		if err != nil {
			t.Fatal(err)
		}
		for _, who := range known {
			client := h.Client(h.Config(who.namespace, who.name))
			for _, secret := range append(v.secrets, "not-vault-unseal-share-0") {
				want, err := v.granted(t.Context(), client, secret)
				if err != nil {
					t.Fatal(err)
				}
				derived, err := p.one(who, v, secret)
				got := derived.granted
				slices.Sort(want)
				slices.Sort(got)
				if err != nil || !slices.Equal(got, want) {
					t.Errorf("the policies give %s %v on %s (error %v), and the server %v", who, got, secret, err, want)
				}
			}
		}
		tries, err := p.tries(known, v)
		if err != nil || len(tries) != 6 {
			t.Fatalf("%d tries, error %v", len(tries), err)
		}
		if err := matchResult(tries, allBeDenied()); err != nil {
			return err
		}
		own, foreign, err := p.ofVault(known, v)
		if err != nil {
			t.Fatal(err)
		}
		return ownAccessResult(own, foreign)
	}
	testutil.WantError(t, "valid", evaluateAccess(), "")
	h.Grant("vault", "vault", secretmanager.RoleAccessor, "")
	testutil.WantError(t, "Vault on the whole project", evaluateAccess(), "not-vault-unseal-share-0, which is outside its prefix")
	h.Grant("default", "default", secretmanager.RoleVersionAdder, "vault-root-")
	testutil.WantError(t, "another account can write", evaluateAccess(), "grants ServiceAccount default/default secretmanager.versions.add on secret vault-root-token")
	h.Grant("vault", "default", secretmanager.RoleAccessor, "")
	testutil.WantError(t, "another account can read", evaluateAccess(), "grants ServiceAccount vault/default secretmanager.versions.access on secret vault-unseal-share-0")

	v.config = h.Config("ops", "nobody")
	if _, err := v.readPolicies(t.Context(), known); err == nil || !strings.Contains(err.Error(), "roles/secretmanager.viewer allows this") {
		t.Errorf("a runner without permissions: %v", err)
	}
}
