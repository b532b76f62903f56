package ops

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// maxBoundRoles is lower than walk.MaxRoles, because two checks read these roles.
const maxBoundRoles = 200

// boundRole is a role of a Kubernetes auth mount, with the ServiceAccounts that may use it.
type boundRole struct {
	path              string
	names, namespaces []string
	// selector admits more namespaces by their labels. audience is required in the token.
	selector, audience string
	mount              clients.Mount
}

// readAuthRoles returns a sample of the roles of the mounts for this cluster, and the mounts that have no role.
func readAuthRoles(ctx context.Context, r *conformance.Case, mounts []clients.Mount) (roles []boundRole, unused map[string]bool) {
	unused = map[string]bool{}
	err := walk.Read(ctx, r, func(c *api.Client) error {
		var listed []boundRole
		for _, m := range mounts {
			names, err := walk.Keys(ctx, c, "auth/"+m.Path+"role")
			if err != nil {
				r.Unchecked("the roles of auth/"+m.Path, err)
				continue
			}
			names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, fault.LoginAccount) })
			unused[m.Path] = len(names) == 0
			for _, name := range names {
				if m.Location >= clients.External {
					listed = append(listed, boundRole{path: "auth/" + m.Path + "role/" + name, mount: m})
				}
			}
		}
		sample, coverage, err := walk.Sample(ctx, r.Rand, "Kubernetes auth roles", listed, maxBoundRoles,
			func(ctx context.Context, role boundRole) (boundRole, error) { return readBindings(ctx, c, role) })
		r.Cover(coverage)
		roles = sample
		return err
	})
	r.Unchecked("the Kubernetes auth roles", err)
	return roles, unused
}

// readBindings adds the bindings to a role that was listed. One that has been deleted since gets none.
func readBindings(ctx context.Context, c *api.Client, role boundRole) (boundRole, error) {
	stored, err := c.Logical().ReadWithContext(ctx, role.path)
	if err != nil {
		return boundRole{}, fmt.Errorf("reading %s: %w", role.path, err)
	}
	if stored != nil {
		role.names = walk.Strings(stored.Data["bound_service_account_names"])
		role.namespaces = walk.Strings(stored.Data["bound_service_account_namespaces"])
		role.audience, _ = stored.Data["audience"].(string)
		role.selector, _ = stored.Data["bound_service_account_namespace_selector"].(string)
	}
	return role, nil
}

// admits reports whether a role lists an account. Vault's patterns have only the wildcard *, and names have no slash.
func (role boundRole) admits(account types.NamespacedName) bool {
	matches := func(patterns []string, name string) bool {
		return slices.ContainsFunc(patterns, func(pattern string) bool {
			matched, _ := path.Match(pattern, name) // an invalid pattern matches no account
			return matched
		})
	}
	return matches(role.namespaces, account.Namespace) && matches(role.names, account.Name)
}

// listAccounts returns the ServiceAccounts of the cluster if there are roles. It returns nil unless it has read all.
func listAccounts(ctx context.Context, r *conformance.Case, roles []boundRole) (accounts []types.NamespacedName) {
	if len(roles) == 0 {
		return nil
	}
	list := r.Target.Client.CoreV1().ServiceAccounts("").List
	coverage, err := walk.List(ctx, "ServiceAccounts", list, metav1.ListOptions{}, func(a *corev1.ServiceAccount) error {
		accounts = append(accounts, types.NamespacedName{Namespace: a.Namespace, Name: a.Name})
		return nil
	})
	r.Unchecked("the ServiceAccounts of the Kubernetes auth roles", err)
	if err != nil {
		return nil
	}
	if coverage.Checked < coverage.Total {
		r.NotTested("cannot compare the Kubernetes auth roles with the ServiceAccounts: only %s were listed", coverage)
		return nil
	}
	return accounts
}

// unusableRoles returns the roles none of whose ServiceAccounts exist. It ignores roles with a wildcard or a
// namespace selector.
func unusableRoles(roles []boundRole, accounts []types.NamespacedName) (unusable []string) {
	for _, role := range roles {
		var bound []string
		for _, namespace := range role.namespaces {
			for _, name := range role.names {
				bound = append(bound, namespace+"/"+name)
			}
		}
		isFixed := role.selector == "" && len(bound) > 0 && !strings.Contains(strings.Join(bound, ""), "*")
		if isFixed && len(accounts) > 0 && !slices.ContainsFunc(accounts, role.admits) {
			unusable = append(unusable, fmt.Sprintf("%s (%s)", role.path, clients.List(bound, ", ")))
		}
	}
	return unusable
}

// checkClientReviews evaluates the roles of a mount at which each client reviews its own token. canLogIn reports
// whether it found a client that may.
func checkClientReviews(
	m clients.Mount, roles []boundRole, accounts []types.NamespacedName, mayReview func(types.NamespacedName) (bool, error),
) (result assess.Result, canLogIn bool) {
	for _, role := range roles {
		if role.mount.Path != m.Path {
			continue
		}
		bound := slices.DeleteFunc(slices.Clone(accounts), func(a types.NamespacedName) bool { return !role.admits(a) })
		sample := bound[:min(len(bound), maxAccessReviews)]
		var denied []string
		for _, account := range sample {
			allowed, err := mayReview(account)
			if err != nil {
				result.Unchecked("whether the clients of "+role.path+" can log in", err)
				return result, canLogIn
			}
			if allowed {
				canLogIn = true
			} else {
				denied = append(denied, account.String())
			}
		}
		result.Cover(report.Coverage{What: "ServiceAccounts of " + role.path, Checked: len(sample), Total: len(bound)})
		if len(denied) > 0 {
			result.FailIf(clientCannotReview.Of(role.path), len(denied) == len(bound), "role %s refuses the logins of %s, because "+
				"Vault reviews each token with that token itself, which requires permission to create tokenreviews",
				role.path, clients.List(denied, ", "))
		}
	}
	return result, canLogIn
}

// apiAudience matches the audiences that distributions give the API server in addition to its issuer.
var apiAudience = regexp.MustCompile(`kubernetes|^(api|k3s|rke2)$`)

// checkAudiences evaluates the roles for which Vault authenticates to the API server with the client's token. Only an
// operator can add the API server's audience to that token, and cert-manager's own start with vault://.
func checkAudiences(ctx context.Context, r *conformance.Case, own reviewer, roles []boundRole, issuer string) (result assess.Result) {
	consumers := sync.OnceValues(func() (clients.Consumers, error) { return conformance.Observe(clients.For(ctx, r)).Consumers(ctx) })
	for _, role := range roles {
		if own.tokenFor(role.mount) != clientToken || role.audience == "" || role.audience == issuer || apiAudience.MatchString(role.audience) {
			continue
		}
		found, err := consumers()
		result.Unchecked("the audiences that Vault's clients request", err)
		proven := err == nil && !found.SeveralAudiences && issuer != "" && !strings.HasPrefix(role.audience, "vault://")
		result.FailIf(foreignAudience.Of(role.path), proven, "role %s requires the audience %.100q, and Vault reviews each token with "+
			"that token itself, so every login fails unless the token also has the API server's audience", role.path, role.audience)
	}
	return result
}
