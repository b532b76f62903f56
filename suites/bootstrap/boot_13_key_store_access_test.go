package bootstrap

import (
	"errors"
	"fmt"
	"testing"

	. "github.com/onsi/gomega"
	"google.golang.org/grpc/codes"
	authenticationv1 "k8s.io/api/authentication/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	kubetesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

func TestAllBeDenied(t *testing.T) {
	unauthorized := account{"default", "default"}
	denied := try{account: unauthorized, secret: "vault-unseal-share-0", code: codes.PermissionDenied}
	for name, c := range map[string]struct {
		other try
		want  string
	}{
		"valid":                          {try{secret: "vault-root-token", code: codes.PermissionDenied}, ""},
		"could read":                     {try{secret: "vault-root-token", code: codes.OK}, "AccessSecretVersion on secret vault-root-token as ServiceAccount default/default returns OK, want PermissionDenied"},
		"could, if it were not disabled": {try{secret: "vault-root-token", code: codes.FailedPrecondition}, "FailedPrecondition, want PermissionDenied"},
		"could, if there were one":       {try{secret: "vault-root-token", code: codes.NotFound}, "NotFound, want PermissionDenied"},
		"granted by a project's role":    {try{secret: "vault-root-token", code: codes.PermissionDenied, granted: []string{"secretmanager.versions.add"}}, "grants ServiceAccount default/default secretmanager.versions.add on secret vault-root-token, want no access"},
		"unknown to the key store":       {try{secret: "vault-root-token", code: codes.Unauthenticated}, "returns Unauthenticated"},
		"the key store is down":          {try{secret: "vault-root-token", code: codes.Unavailable}, "returns Unavailable"},
	} {
		c.other.account = unauthorized
		testutil.WantError(t, name, matchResult([]try{denied, c.other}, allBeDenied()), c.want)
	}
	unknown := try{account: unauthorized, code: codes.Unauthenticated}
	for name, tries := range map[string][]try{"none": nil, "unknown": {denied, unknown}} {
		if err := matchResult(tries, allBeDenied()); !errors.Is(err, errNoEvidence) {
			t.Errorf("%s: %v, want errNoEvidence", name, err)
		}
	}
	if err := matchResult([]try{unknown, {account: unauthorized, code: codes.OK}}, allBeDenied()); errors.Is(err, errNoEvidence) {
		t.Error("a successful read is treated as missing evidence")
	}
}

func ownAccessResult(own, foreign try) error {
	return assertionResult(func(g Gomega) { expectOnlyOwnAccess(g, own, foreign) })
}

func TestVaultHasOnlyItsOwnAccess(t *testing.T) {
	own := try{account: account{"vault", "vault"}, secret: "vault-unseal-share-0", granted: []string{accessPermission}}
	foreign := try{account: own.account, secret: "not-vault-unseal-share-0"}
	testutil.WantError(t, "valid", ownAccessResult(own, foreign), "")
	testutil.WantError(t, "a project's role", ownAccessResult(own, try{account: own.account, secret: foreign.secret, granted: []string{accessPermission}}), "not-vault-unseal-share-0, which is outside its prefix, want no access")
	testutil.WantError(t, "not granted", ownAccessResult(try{account: own.account, secret: own.secret, granted: []string{"secretmanager.versions.add"}}, foreign), "does not grant ServiceAccount vault/vault secretmanager.versions.access")
}

func TestOtherAccountsExcludeVault(t *testing.T) {
	v := accessTest{vault: account{"vault", "vault"}}
	if got := fmt.Sprint(v.otherAccounts()); got != "[vault/default default/default vaultproof-system/default]" {
		t.Errorf("strangers %s", got)
	}
	v.vault = account{"default", "default"}
	for _, a := range v.otherAccounts() {
		if a == v.vault {
			t.Errorf("Vault's own account %s must be denied", a)
		}
	}
	if v.config.Project = "p"; v.resource("s") != "projects/p/secrets/s" {
		t.Errorf("resource %s", v.resource("s"))
	}
}

// TestMatrixOverTheRealAPI sends all of the check's requests to a Secret Manager emulator, first with correct grants
// and then with excessive ones.
func TestMatrixOverTheRealAPI(t *testing.T) {
	h := secretmanagertest.Start(t)
	h.GrantSidecar()
	owner := h.Client(h.Config("vault", "vault"))
	names := []string{"vault-unseal-share-0", "vault-root-token"}
	for _, name := range names {
		if err := owner.Create(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		version, err := owner.Add(t.Context(), name, []byte("a payload"))
		if err != nil {
			t.Fatal(err)
		}
		if name == "vault-root-token" {
			if err := owner.Destroy(t.Context(), name, version); err != nil {
				t.Fatal(err)
			}
		}
	}
	kube := fake.NewClientset()
	kube.PrependReactor("create", "serviceaccounts", func(action kubetesting.Action) (bool, runtime.Object, error) {
		name := action.(kubetesting.CreateActionImpl).Name
		return true, &authenticationv1.TokenRequest{Status: authenticationv1.TokenRequestStatus{Token: h.Token(action.GetNamespace(), name)}}, nil
	})
	vault := &target.Target{Client: kube}
	v := &accessTest{config: h.Config("vault", "nobody"), prefix: "vault", secrets: names, vault: account{"vault", "vault"}}

	evaluateAccess := func() error {
		t.Helper()
		tries, err := v.negative(t.Context(), vault)
		if err != nil || len(tries) != 3*len(names) {
			t.Fatalf("%d tries, error %v", len(tries), err)
		}
		if err := matchResult(tries, allBeDenied()); err != nil {
			return err
		}
		own, foreign, err := v.vaultGrants(t.Context(), vault)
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
	h.Grant(target.SystemNamespace, "default", secretmanager.RoleAccessor, "vault-unseal-")
	testutil.WantError(t, "another account can read", evaluateAccess(), "ServiceAccount")
}
