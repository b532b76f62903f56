package ops

import (
	"context"
	"fmt"
	"maps"
	"slices"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/clients"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// cannotReadNamespaces is reported by OPS-16 and OPS-28. A run with both lists it as one finding.
var cannotReadNamespaces = conformance.Cause{
	ID:      "cannot-read-namespaces",
	Problem: "Vault cannot read the namespaces that an auth role selects by label",
	Fix: "Bind a ClusterRole that allows get on namespaces to the service account that reviews tokens. " +
		"system:auth-delegator does not include that permission.",
}

// maxAccessReviews limits the access reviews for one role.
const maxAccessReviews = 50

// checkNamespaceSelectors evaluates the roles that select namespaces by label. For those, Vault reads the client's
// namespace with the reviewer's token, and refuses the login if it cannot (hashicorp/vault-helm#1172).
func checkNamespaceSelectors(ctx context.Context, r *conformance.Case, own reviewer, roles []boundRole) (result assess.Result) {
	access := namespaceAccess{r: r, account: own.account, allowed: map[string]bool{}}
	var omitted []string
	for _, role := range roles {
		// Vault consults the selector only for a namespace that the role does not list.
		if role.selector == "" || slices.Contains(role.namespaces, "*") {
			continue
		}
		if own.tokenFor(role.mount) == clientToken {
			refusesSelected(&result, role, true, "Vault has no token to read namespaces with: the mount has no "+
				"token_reviewer_jwt, and either sets disable_local_ca_jwt or finds no token in Vault's container")
			continue
		}
		if own.reviewedElsewhere(role.mount) != "" {
			omitted = append(omitted, role.path)
			continue
		}
		if err := access.check(ctx, role, &result); err != nil {
			result.Unchecked("whether Vault can read the namespaces that "+role.path+" selects", err)
		}
	}
	if len(omitted) > 0 {
		result.Omitted = []string{"the namespace selectors of " + clients.List(omitted, ", ")}
	}
	return result
}

// refusesSelected records that the selector of a role does not work. That fails the check only if no client can log in.
func refusesSelected(result *assess.Result, role boundRole, inAllNamespaces bool, why string) {
	if inAllNamespaces && len(role.namespaces) == 0 {
		result.Fail(cannotReadNamespaces.Of(role.path),
			"every login with role %s is refused, because it selects namespaces by label and %s", role.path, why)
		return
	}
	cause := cannotReadNamespaces.Of(role.path)
	cause.Problem = "" // the text names the role
	result.WarnOf(cause, "role %s refuses logins from namespaces that it selects by label, because %s", role.path, why)
}

// namespaceAccess determines which namespaces Vault's service account may read, and caches its requests.
type namespaceAccess struct {
	r       *conformance.Case
	account types.NamespacedName
	// allowed is by the name of the namespace, or "" for all.
	allowed map[string]bool
	labels  map[string]labels.Set
}

func (a *namespaceAccess) check(ctx context.Context, role boundRole, result *assess.Result) error {
	all, err := a.mayRead(ctx, "")
	if err != nil || all {
		return err
	}
	// A RoleBinding, or a rule with resourceNames, can permit single namespaces.
	selected, err := a.selectedBy(ctx, role.selector)
	if err != nil {
		return err
	}
	sample := selected[:min(len(selected), maxAccessReviews)]
	var denied []string
	for _, name := range sample {
		allowed, err := a.mayRead(ctx, name)
		if err != nil {
			return err
		}
		if !allowed {
			denied = append(denied, name)
		}
	}
	lacks := "Vault's service account " + a.account.String() + " lacks permission to get namespaces"
	switch {
	case len(selected) == 0:
		refusesSelected(result, role, true, lacks)
	case len(denied) > 0:
		refusesSelected(result, role, len(denied) == len(sample), lacks+" ("+clients.List(denied, ", ")+")")
	}
	result.Cover(report.Coverage{What: "namespaces of " + role.path, Checked: len(sample), Total: len(selected)})
	return nil
}

func (a *namespaceAccess) mayRead(ctx context.Context, name string) (bool, error) {
	if allowed, known := a.allowed[name]; known {
		return allowed, nil
	}
	// The API server authorizes a request for a namespace within that namespace.
	allowed, err := accountMay(ctx, a.r.Target, a.account,
		authorizationv1.ResourceAttributes{Verb: "get", Resource: "namespaces", Name: name, Namespace: name})
	if err == nil {
		a.allowed[name] = allowed
	}
	return allowed, err
}

// selectedBy returns the sorted names of the namespaces that match a label selector in JSON or YAML.
func (a *namespaceAccess) selectedBy(ctx context.Context, text string) (names []string, _ error) {
	var parsed metav1.LabelSelector
	if err := yaml.Unmarshal([]byte(text), &parsed); err != nil {
		return nil, fmt.Errorf("parsing the selector: %w", err)
	}
	selector, err := metav1.LabelSelectorAsSelector(&parsed)
	if err != nil {
		return nil, fmt.Errorf("parsing the selector: %w", err)
	}
	if a.labels == nil {
		all := map[string]labels.Set{}
		coverage, err := walk.List(ctx, "namespaces", a.r.Target.Client.CoreV1().Namespaces().List, metav1.ListOptions{},
			func(n *corev1.Namespace) error {
				all[n.Name] = n.Labels
				return nil
			})
		if err != nil {
			return nil, err
		}
		a.r.Cover(coverage)
		a.labels = all
	}
	for _, name := range slices.Sorted(maps.Keys(a.labels)) {
		if selector.Matches(a.labels[name]) {
			names = append(names, name)
		}
	}
	return names, nil
}
