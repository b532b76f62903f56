package isolation

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var cannotListPods = conformance.Cause{
	ID: "cannot-list-pods", Risk: conformance.RiskOutage, KeepsTitle: true,
	Problem: "A pod with an empty volume cannot find its peers",
	Fix:     "For auto_join, also allow list on pods, in a rule without resourceNames.",
}

const autoJoinRule = `  - {apiGroups: [""], resources: [pods], verbs: [list]}   # for auto_join` + "\n"

// markAutoJoin marks the review of the request to list pods if auto_join sends it, and warns if it is denied. complete
// means that the reviews can see all of Vault's permissions.
func markAutoJoin(ctx context.Context, r *conformance.Case, reviews []accessReview, complete bool) []accessReview {
	list := &reviews[slices.IndexFunc(reviews, func(a accessReview) bool { return a.Verb == "list" && a.Resource == "pods" })]
	config, _ := conformance.Observe(nextstart.ReadManifests(ctx, r.Target)).Config().Parse() // checkRegistration reports the error
	for _, join := range vaulthcl.RetryJoins(config.Storage...) {
		arguments := nextstart.AutoJoinArguments(join)
		if arguments["provider"] != "k8s" {
			continue
		}
		list.autoJoin = true
		reviewed := arguments["kubeconfig"] == "" && cmp.Or(arguments["namespace"], "default") == list.Namespace
		if reviewed && complete && !list.allowed {
			r.WarnOf(cannotListPods, "Vault's service account cannot %s, so auto_join finds no peer", list)
		}
	}
	return reviews
}

// onlyForAutoJoin reports whether auto_join needs a permission, and it is limited to Vault's namespace.
func (a accessReview) onlyForAutoJoin() bool {
	return a.autoJoin && !strings.Contains(a.reason, "ClusterRoleBinding")
}
