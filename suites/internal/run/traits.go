package run

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
)

// TraitsOf detects the traits of a target, including its ingress. Target.Traits finds only the Ingresses in Vault's
// namespace; TraitsOf also searches other namespaces, gateways and Routes.
func TraitsOf(ctx context.Context, t *target.Target) (target.Traits, error) {
	traits, err := t.Traits(ctx)
	if err != nil || traits.Entrance {
		return traits, err
	}
	routes, err := ingress.To(ctx, t)
	return withIngress(traits, routes, err), nil
}

// withIngress adds the result of the ingress discovery to traits.
func withIngress(traits target.Traits, routes ingress.Ways, err error) target.Traits {
	// The maps are shared with other callers.
	traits.How, traits.Unknown = maps.Clone(traits.How), maps.Clone(traits.Unknown)
	delete(traits.Unknown, target.TraitEntrance)
	switch {
	case err != nil:
		traits.Unknown[target.TraitEntrance] = bounded.Sentence(err)
	case len(routes.Doors) > 0:
		traits.Entrance = true
		traits.How[target.TraitEntrance] = fmt.Sprintf("%s for %q", routes.Doors[0].Object, routes.Doors[0].Host)
	case len(routes.Unnamed) > 0:
		traits.Unknown[target.TraitEntrance] = strings.Join(routes.Unnamed, "; ") + ": set ingress to its public host name in the target file"
	case len(routes.Hidden) > 0:
		traits.Unknown[target.TraitEntrance] = "an ingress may exist that the kubeconfig user lacks permission to read: " +
			strings.Join(routes.Hidden, "; ")
	default:
		traits.How[target.TraitEntrance] = "no Ingress, TLSRoute, HTTPRoute or Route points to Vault's Services, " +
			"nor does any Traefik, Istio, Contour or NGINX resource"
	}
	return traits
}
