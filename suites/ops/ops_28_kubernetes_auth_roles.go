package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/suites/internal/clients"
	"github.com/vaultproof/vaultproof/suites/internal/walk"
)

// maxBoundRoles is lower than walk.MaxRoles, because a role without a ServiceAccount is only advice.
const maxBoundRoles = 200

// boundRole is a role of a Kubernetes auth mount, with the ServiceAccounts that may use it.
type boundRole struct {
	path              string
	names, namespaces []string
}

// checkAuthRoles warns about roles that no ServiceAccount can use, and returns the mounts that have no role.
func checkAuthRoles(ctx context.Context, r *conformance.Case, mounts []clients.Mount) (unused map[string]bool) {
	unused = map[string]bool{}
	var roles []boundRole
	err := walk.Read(ctx, r, func(c *api.Client) error {
		var paths []string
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
					paths = append(paths, "auth/"+m.Path+"role/"+name)
				}
			}
		}
		sample, coverage, err := walk.Sample(ctx, r.Rand, "Kubernetes auth roles", paths, maxBoundRoles, func(ctx context.Context, path string) (boundRole, error) {
			return readBoundRole(ctx, c, path)
		})
		r.Cover(coverage)
		roles = sample
		return err
	})
	if err == nil && len(roles) > 0 {
		err = warnAboutUnusableRoles(ctx, r, roles)
	}
	r.Unchecked("the ServiceAccounts of the Kubernetes auth roles", err)
	return unused
}

func readBoundRole(ctx context.Context, c *api.Client, path string) (boundRole, error) {
	role, err := c.Logical().ReadWithContext(ctx, path)
	if err != nil {
		return boundRole{}, fmt.Errorf("reading %s: %w", path, err)
	}
	if role == nil {
		return boundRole{}, nil
	}
	if selector, _ := role.Data["bound_service_account_namespace_selector"].(string); selector != "" {
		return boundRole{}, nil
	}
	return boundRole{path, walk.Strings(role.Data["bound_service_account_names"]), walk.Strings(role.Data["bound_service_account_namespaces"])}, nil
}

func warnAboutUnusableRoles(ctx context.Context, r *conformance.Case, roles []boundRole) error {
	accounts := map[string]bool{}
	coverage, err := walk.List(ctx, "ServiceAccounts", r.Target.Client.CoreV1().ServiceAccounts("").List, metav1.ListOptions{}, func(a *corev1.ServiceAccount) error {
		accounts[a.Namespace+"/"+a.Name] = true
		return nil
	})
	if err != nil {
		return err
	}
	if coverage.Checked < coverage.Total {
		r.Warn("cannot compare the Kubernetes auth roles with the ServiceAccounts: only %s were listed", coverage)
		return nil
	}
	if unusable := unusableRoles(roles, accounts); len(unusable) > 0 {
		r.Warn("these roles are bound only to ServiceAccounts that do not exist: %s", clients.List(unusable, ", "))
	}
	return nil
}

// unusableRoles returns the roles none of whose ServiceAccounts exist. It ignores roles with a wildcard.
func unusableRoles(roles []boundRole, accounts map[string]bool) (unusable []string) {
	for _, role := range roles {
		var bound []string
		for _, namespace := range role.namespaces {
			for _, name := range role.names {
				bound = append(bound, namespace+"/"+name)
			}
		}
		if len(bound) > 0 && !slices.ContainsFunc(bound, func(account string) bool { return accounts[account] || strings.Contains(account, "*") }) {
			unusable = append(unusable, fmt.Sprintf("%s (%s)", role.path, clients.List(bound, ", ")))
		}
	}
	return unusable
}
