// Package walk reads large collections from Kubernetes and Vault with a bounded footprint. Kubernetes lists are paged,
// Vault requests share one rate limit, and a collection above a stated size is sampled. Every walk returns its
// coverage, which the check passes to [conformance.Case.Cover].
//
//	err := walk.Read(ctx, r, func(c *api.Client) error {
//		roles, err := walk.Keys(ctx, c, "auth/kubernetes/role")
//		if err != nil {
//			return err
//		}
//		found, coverage, err := walk.Sample(ctx, r.Rand, "roles", roles, walk.MaxRoles, readRole)
//		r.Cover(coverage)
//		...
//	})
//	r.Unchecked("the roles", err)
package walk
