package ops

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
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

// warnAboutUnusableRoles warns about the roles that no ServiceAccount can use.
func warnAboutUnusableRoles(ctx context.Context, r *conformance.Case, roles []boundRole) error {
	if len(roles) == 0 {
		return nil
	}
	accounts := map[string]bool{}
	coverage, err := walk.List(ctx, "ServiceAccounts", r.Target.Client.CoreV1().ServiceAccounts("").List, metav1.ListOptions{}, func(a *corev1.ServiceAccount) error {
		accounts[a.Namespace+"/"+a.Name] = true
		return nil
	})
	if err != nil {
		return err
	}
	if coverage.Checked < coverage.Total {
		r.NotTested("cannot compare the Kubernetes auth roles with the ServiceAccounts: only %s were listed", coverage)
		return nil
	}
	if unusable := unusableRoles(roles, accounts); len(unusable) > 0 {
		r.WarnOf(unusableRole, "these roles are bound only to ServiceAccounts that do not exist: %s", clients.List(unusable, ", "))
	}
	return nil
}

// unusableRoles returns the roles none of whose ServiceAccounts exist. It ignores roles with a wildcard or a
// namespace selector.
func unusableRoles(roles []boundRole, accounts map[string]bool) (unusable []string) {
	for _, role := range roles {
		var bound []string
		for _, namespace := range role.namespaces {
			for _, name := range role.names {
				bound = append(bound, namespace+"/"+name)
			}
		}
		mayExist := func(account string) bool { return accounts[account] || strings.Contains(account, "*") }
		if role.selector == "" && len(bound) > 0 && !slices.ContainsFunc(bound, mayExist) {
			unusable = append(unusable, fmt.Sprintf("%s (%s)", role.path, clients.List(bound, ", ")))
		}
	}
	return unusable
}

// apiAudience matches the audiences that distributions give the API server in addition to its issuer.
var apiAudience = regexp.MustCompile(`kubernetes|^(api|k3s|rke2)$`)

// checkAudiences evaluates the roles for which Vault authenticates to the API server with the client's token. Only an
// operator can add the API server's audience to that token, and cert-manager's own start with vault://.
func checkAudiences(ctx context.Context, r *conformance.Case, own reviewer, roles []boundRole, issuer string) (result assess.Result) {
	consumers := sync.OnceValues(func() (clients.Consumers, error) { return conformance.Observe(clients.For(ctx, r)).Consumers(ctx) })
	for _, role := range roles {
		byClient := role.mount.ReviewsWithClientToken() || role.mount.ReviewerKnown && !role.mount.Reviewer && !own.hasToken
		if !byClient || role.audience == "" || role.audience == issuer || apiAudience.MatchString(role.audience) {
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
