// Package tenant embeds two kustomize bases for the tenants' cluster: PostgreSQL, and a per-tenant namespace with an
// application and its Vault Agent. The latter uses the tenant name "example"; the deployer substitutes the real name and
// cluster-specific values.
// Not intended for use outside vaultproof.
package tenant

import "embed"

// FS holds the bases postgres and app.
//
//go:embed all:postgres all:app
var FS embed.FS
