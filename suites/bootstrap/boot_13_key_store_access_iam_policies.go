package bootstrap

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"cloud.google.com/go/iam/admin/apiv1/adminpb"
	"cloud.google.com/go/iam/apiv1/iampb"
	. "github.com/onsi/gomega"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// Google Secret Manager does not accept Kubernetes service account tokens directly, so the check cannot call it as
// another account. It evaluates the IAM policies instead to determine each account's access.

// The Google APIs that return a project's IAM policy and a role's permissions.
const (
	projectsHost = "cloudresourcemanager.googleapis.com"
	projectsCall = "/google.cloud.resourcemanager.v3.Projects/GetIamPolicy"
	rolesHost    = "iam.googleapis.com"
	rolesCall    = "/google.iam.admin.v1.IAM/GetRole"
	// googleAccount is the annotation that names the Google service account that pods impersonate.
	googleAccount = "iam.gke.io/gcp-service-account"
	// policyVersion is the lowest IAM policy version that includes conditions.
	policyVersion = 3
)

// expectRestrictivePolicies evaluates access to the key store from its IAM policies.
func expectRestrictivePolicies(ctx context.Context, g Gomega, r *conformance.Case, v *accessTest) {
	r.By("reading the IAM policies of the secrets and the project")
	conformance.Prepare(r.Target.MustAllow(ctx, v.accountPermissions("get", "")))
	known := conformance.Observe(grantees(ctx, r.Target, append(v.otherAccounts(), v.vault)))
	p := conformance.Observe(v.readPolicies(ctx, known))
	r.Omit("the IAM policies of the folders and the organization above project %s", v.config.Project)

	r.By("evaluating them for other service accounts")
	tries := conformance.Observe(p.tries(known, v))
	r.Measure("denials_wanted_total", float64(len(tries)))
	g.Expect(tries).To(allBeDenied())

	r.By("evaluating them for Vault's service account")
	own, foreign, err := p.ofVault(known, v)
	g.Expect(own.granted, err).To(ContainElement(accessPermission),
		r.Inconclusive("no policy of secret %s or project %s allows ServiceAccount %s to read it: Vault gets that permission through a group, a folder or its node, and other pods may too. "+
			"Grant it directly to the service account on each secret, as deploy/terraform/gke does", own.secret, v.config.Project, v.vault))
	expectOnlyOwnAccess(g, own, foreign)
}

// grantee holds the identities by which an IAM policy can refer to a Kubernetes service account.
type grantee struct {
	account
	uid    string
	google string // email address of the impersonated Google service account; often empty
}

// grantees reads the service accounts, skipping those that do not exist.
func grantees(ctx context.Context, t *target.Target, accounts []account) ([]grantee, error) {
	var all []grantee
	for _, a := range accounts {
		sa, err := t.Client.CoreV1().ServiceAccounts(a.namespace).Get(ctx, a.name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reading ServiceAccount %s: %w", a, err)
		}
		all = append(all, grantee{a, string(sa.UID), sa.Annotations[googleAccount]})
	}
	return all, nil
}

// iamPolicies are the IAM policies that apply to this Vault's secrets.
type iamPolicies struct {
	project *iampb.Policy
	secrets map[string]*iampb.Policy
	roles   map[string][]string // the permissions of each role that is bound to one of the accounts
}

// readPolicies reads the policies, and the roles that they bind to the accounts, with the runner's credentials.
func (v *accessTest) readPolicies(ctx context.Context, accounts []grantee) (*iamPolicies, error) {
	store, err := custody.Dial(ctx, v.config)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	options := &iampb.GetPolicyOptions{RequestedPolicyVersion: policyVersion}
	p := &iamPolicies{project: &iampb.Policy{}, secrets: map[string]*iampb.Policy{}, roles: map[string][]string{}}
	for _, secret := range v.secrets {
		if p.secrets[secret], err = store.API().GetIamPolicy(ctx, &iampb.GetIamPolicyRequest{Resource: v.resource(secret), Options: options}); err != nil {
			return nil, fmt.Errorf("reading the IAM policy of %s (roles/secretmanager.viewer allows this): %w", v.resource(secret), err)
		}
	}
	project := "projects/" + v.config.Project
	if err := v.query(ctx, projectsHost, projectsCall, "resource", project, &iampb.GetIamPolicyRequest{Resource: project, Options: options}, p.project); err != nil {
		return nil, fmt.Errorf("reading the IAM policy of %s (roles/browser allows this): %w", project, err)
	}
	for _, policy := range slices.AppendSeq([]*iampb.Policy{p.project}, maps.Values(p.secrets)) {
		for _, b := range policy.GetBindings() {
			given := slices.ContainsFunc(accounts, func(a grantee) bool { return slices.ContainsFunc(b.GetMembers(), a.is) })
			if _, known := p.roles[b.GetRole()]; known || !given {
				continue
			}
			role := &adminpb.Role{}
			if err := v.query(ctx, rolesHost, rolesCall, "name", b.GetRole(), &adminpb.GetRoleRequest{Name: b.GetRole()}, role); err != nil {
				return nil, fmt.Errorf("reading the permissions of %s (roles/iam.roleViewer allows this): %w", b.GetRole(), err)
			}
			p.roles[b.GetRole()] = role.GetIncludedPermissions()
		}
	}
	return p, nil
}

// query calls another Google API, which routes the request by the named field.
func (v *accessTest) query(ctx context.Context, host, call, field, value string, request, answer any) error {
	conn, err := custody.DialService(ctx, v.config, host)
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.Invoke(metadata.AppendToOutgoingContext(ctx, "x-goog-request-params", field+"="+url.QueryEscape(value)), call, request, answer)
}

// one derives from the policies the result of an account's attempt to read a secret, which does not have to exist.
func (p *iamPolicies) one(who grantee, v *accessTest, secret string) (try, error) {
	var has []string
	for _, policy := range []*iampb.Policy{p.project, p.secrets[secret]} {
		for _, b := range policy.GetBindings() {
			if !slices.ContainsFunc(b.GetMembers(), who.is) {
				continue
			}
			gives := slices.DeleteFunc(slices.Clone(permissions), func(permission string) bool {
				return slices.Contains(has, permission) || !slices.Contains(p.roles[b.GetRole()], permission)
			})
			if len(gives) == 0 {
				continue
			}
			applies, err := covers(b.GetCondition().GetExpression(), secret)
			if err != nil {
				return try{}, fmt.Errorf("cannot determine whether %s is granted to %s on %s: %w", b.GetRole(), who, v.resource(secret), err)
			}
			if applies {
				has = append(has, gives...)
			}
		}
	}
	code := codes.PermissionDenied
	if slices.Contains(has, accessPermission) {
		code = codes.OK
	}
	return try{account: who.account, secret: secret, code: code, granted: has}, nil
}

// tries derives the result for every secret and every account other than Vault's.
func (p *iamPolicies) tries(known []grantee, v *accessTest) (all []try, err error) {
	for _, who := range known {
		if who.account == v.vault {
			continue
		}
		for _, secret := range v.secrets {
			one, err := p.one(who, v, secret)
			if err != nil {
				return nil, err
			}
			all = append(all, one)
		}
	}
	return all, nil
}

// ofVault derives the access of Vault's account to its first unseal key and to another Vault's.
func (p *iamPolicies) ofVault(known []grantee, v *accessTest) (own, foreign try, err error) {
	i := slices.IndexFunc(known, func(who grantee) bool { return who.account == v.vault })
	if i < 0 {
		return own, foreign, fmt.Errorf("ServiceAccount %s does not exist", v.vault)
	}
	share, other := v.shares()
	if own, err = p.one(known[i], v, share); err == nil {
		foreign, err = p.one(known[i], v, other)
	}
	return own, foreign, err
}
