package bootstrap

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"cloud.google.com/go/iam/apiv1/iampb"
	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"golang.org/x/oauth2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	authenticationv1 "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/sidecar"
)

var boot13 = conformance.Check{
	ID: "BOOT-13", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedBootstrap,
	Title:     "the key store denies other service accounts",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the key store grants access per secret and per principal: service accounts other than Vault's get PermissionDenied for every secret, and Vault's has no access outside its own prefix",
	Source:    "Secret Manager IAM; workshop scripts/04 (over-broad roles)",
	Observe: "calls AccessSecretVersion and testIamPermissions on every secret as the default service accounts of three namespaces, and testIamPermissions as Vault's service account on an unseal key and on another Vault's secret; the runner's own read is the control. " +
		"Google Secret Manager does not accept those accounts' tokens, so there the check evaluates the IAM policies of every secret and of the project for the same accounts, including role permissions and resource names in conditions",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskData,
		Problem: "Service accounts other than Vault's can read its unseal keys",
		Impact:  "Anyone who can run a pod with such a service account can decrypt Vault's data.",
		Fix: "A pod that loses its access to the keys stays sealed after its next restart. First grant Vault's " +
			"service account access to each secret, and then remove the wider grants.",
	},
}

// accessPermission allows reading a secret. The other permissions modify a secret or its IAM policy.
const accessPermission = "secretmanager.versions.access"

var permissions = []string{
	accessPermission, "secretmanager.versions.add", "secretmanager.versions.enable", "secretmanager.versions.disable",
	"secretmanager.versions.destroy", "secretmanager.secrets.delete", "secretmanager.secrets.setIamPolicy",
}

var _ = conformance.Assert(boot13, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	v := conformance.Observe(newAccessTest(ctx, r.Target))
	v.keyless = !sidecar.SealOf(r.Target, r.Traits).ReadsKeys()
	if v.config.Endpoint == "" {
		expectRestrictivePolicies(ctx, g, r, v)
		return nil
	}
	conformance.Prepare(r.Target.MustAllow(ctx, v.accountPermissions("create", "token")))

	// An unreadable secret would also appear to be denied.
	r.By("reading an unseal key with an authorized account as a control")
	share, err := r.Target.Secret(ctx, target.ShareSecret+"0")
	if err != nil {
		return r.Inconclusive("control read with the runner's own credentials: %w", err)
	}
	clear(share)

	r.By("requesting every secret as other service accounts")
	tries := conformance.Observe(v.negative(ctx, r.Target))
	r.Measure("denials_wanted_total", float64(len(tries)))
	g.Expect(tries).To(allBeDenied())

	r.By("testing the permissions of Vault's service account")
	own, foreign, err := v.vaultGrants(ctx, r.Target)
	conformance.Prepare(err)
	expectOnlyOwnAccess(g, own, foreign)
	return nil
})

// account is a service account.
type account struct{ namespace, name string }

func (a account) String() string { return a.namespace + "/" + a.name }

// accessTest holds the settings for calling the key store as any service account.
type accessTest struct {
	config  custody.Config
	prefix  string
	secrets []string // this Vault's secrets
	vault   account
	keyless bool // Vault's access to its recovery keys may be revoked
}

func newAccessTest(ctx context.Context, t *target.Target) (*accessTest, error) {
	secrets, err := t.CustodySecrets(ctx)
	if err != nil {
		return nil, err
	}
	template, err := t.Template(ctx)
	if err != nil {
		return nil, err
	}
	return &accessTest{
		config:  t.KeyStoreConfig(),
		prefix:  t.CustodyPrefix,
		secrets: secrets,
		vault:   account{t.Namespace, cmp.Or(template.Spec.ServiceAccountName, "default")},
	}, nil
}

// otherAccounts returns the default service accounts of Vault's namespace, the default namespace and the runner's
// namespace, excluding Vault's own account.
func (v *accessTest) otherAccounts() []account {
	all := []account{{v.vault.namespace, "default"}, {metav1.NamespaceDefault, "default"}, {target.SystemNamespace, "default"}}
	return slices.DeleteFunc(all, func(a account) bool { return a == v.vault })
}

// accountPermissions returns a permission on service accounts for the namespace of each tested account.
func (v *accessTest) accountPermissions(verb, subresource string) (needed []target.Permission) {
	for _, a := range append(v.otherAccounts(), v.vault) {
		needed = append(needed, target.Permission{Verb: verb, Resource: "serviceaccounts", Subresource: subresource, Namespace: a.namespace})
	}
	return needed
}

// as connects to the key store as the given account, with a ten-minute token.
func (v *accessTest) as(ctx context.Context, t *target.Target, a account) (*custody.Client, error) {
	ttl := int64((10 * time.Minute).Seconds()) // the minimum that the API server allows
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &ttl}}
	if v.config.Audience != "" {
		request.Spec.Audiences = []string{v.config.Audience}
	}
	got, err := t.Client.CoreV1().ServiceAccounts(a.namespace).CreateToken(ctx, a.name, request, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("requesting a token of ServiceAccount %s: %w", a, err)
	}
	config := v.config
	config.TokenSource = oauth2.StaticTokenSource(&oauth2.Token{AccessToken: got.Status.Token, TokenType: "Bearer"})
	client, err := custody.Dial(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("connecting to the key store as %s: %w", a, err)
	}
	return client, nil
}

func (v *accessTest) resource(secret string) string {
	return "projects/" + v.config.Project + "/secrets/" + secret
}

// shares returns the secret names of the first unseal key of this Vault and of another Vault. A Vault that needs no
// key has its provisioner token in that place.
func (v *accessTest) shares() (own, foreign string) {
	own = v.prefix + "-" + target.ShareSecret + "0"
	foreign = "not-" + own
	if v.keyless {
		own = v.prefix + "-" + target.ProvisionerTokenSecret
	}
	return own, foreign
}

// try is the result of one account's attempt to access one secret.
type try struct {
	account account
	secret  string
	code    codes.Code // from AccessSecretVersion
	granted []string   // from testIamPermissions
}

// negative tries every secret as each of the other accounts. It skips accounts that do not exist.
func (v *accessTest) negative(ctx context.Context, t *target.Target) ([]try, error) {
	var tries []try
	for _, a := range v.otherAccounts() {
		client, err := v.as(ctx, t, a)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		defer client.Close()
		for _, secret := range v.secrets {
			one, err := v.try(ctx, client, a, secret)
			if err != nil {
				return nil, fmt.Errorf("as %s: %w", a, err)
			}
			tries = append(tries, one)
		}
	}
	return tries, nil
}

func (v *accessTest) try(ctx context.Context, client *custody.Client, a account, secret string) (try, error) {
	got, err := client.ReadVersion(ctx, secret, "latest")
	got.Payload.Wipe()
	one := try{account: a, secret: secret, code: status.Code(err)}
	if err != nil && one.code == codes.Unknown {
		return one, err // not a response from the key store
	}
	one.granted, err = v.granted(ctx, client, secret)
	return one, err
}

// granted returns the permissions that the client has on a secret. If the key store denies the query or does not find
// the secret, the client has none.
func (v *accessTest) granted(ctx context.Context, client *custody.Client, secret string) ([]string, error) {
	answer, err := client.API().TestIamPermissions(ctx, &iampb.TestIamPermissionsRequest{Resource: v.resource(secret), Permissions: permissions})
	switch status.Code(err) {
	case codes.OK:
		return answer.GetPermissions(), nil
	case codes.PermissionDenied, codes.NotFound:
		return nil, nil
	}
	return nil, fmt.Errorf("testing the permissions on %s: %w", v.resource(secret), err)
}

// vaultGrants returns the permissions of Vault's account on its first unseal key and on another Vault's.
func (v *accessTest) vaultGrants(ctx context.Context, t *target.Target) (own, foreign try, err error) {
	client, err := v.as(ctx, t, v.vault)
	if err != nil {
		return own, foreign, err
	}
	defer client.Close()
	share, other := v.shares()
	own, foreign = try{account: v.vault, secret: share}, try{account: v.vault, secret: other}
	if own.granted, err = v.granted(ctx, client, own.secret); err != nil {
		return own, foreign, err
	}
	foreign.granted, err = v.granted(ctx, client, foreign.secret)
	return own, foreign, err
}

// allBeDenied verifies that every attempt was denied. It reports errNoEvidence if there were no attempts, if the key
// store did not recognize a token, or if the key store failed.
func allBeDenied() OmegaMatcher {
	return conformance.Matcher(func(tries []try) error {
		for _, t := range tries {
			switch {
			case len(t.granted) > 0:
				return fmt.Errorf("the key store grants ServiceAccount %s %s on secret %s, want no access: grant roles per secret, and only to Vault's service account (Secret Manager IAM)", t.account, strings.Join(t.granted, ", "), t.secret)
			case t.code == codes.OK, t.code == codes.FailedPrecondition, t.code == codes.NotFound:
				return fmt.Errorf("AccessSecretVersion on secret %s as ServiceAccount %s returns %s, want PermissionDenied: the account has read access (Secret Manager IAM)", t.secret, t.account, t.code)
			}
		}
		for _, t := range tries {
			if t.code != codes.PermissionDenied {
				return fmt.Errorf("%w: AccessSecretVersion on secret %s as ServiceAccount %s returns %s", errNoEvidence, t.secret, t.account, t.code)
			}
		}
		if len(tries) == 0 {
			return fmt.Errorf("%w: no other service account was tested against any secret", errNoEvidence)
		}
		return nil
	})
}

// expectOnlyOwnAccess verifies that Vault's account can read its own unseal key and has no access to another Vault's.
func expectOnlyOwnAccess(g Gomega, own, foreign try) {
	g.Expect(own.granted).To(ContainElement(accessPermission),
		conformance.Because("the key store does not grant ServiceAccount %s %s on secret %s (it grants %v): the sidecar cannot work without that permission", own.account, accessPermission, own.secret, own.granted))
	g.Expect(foreign.granted).To(BeEmpty(),
		conformance.Because("the key store grants ServiceAccount %s %s on secret %s, which is outside its prefix, want no access: grant roles per secret, not on the project (Secret Manager IAM)",
			foreign.account, strings.Join(foreign.granted, ", "), foreign.secret))
}
