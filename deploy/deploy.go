// Package deploy embeds the Kubernetes manifests, so that they are available wherever the library is imported.
// Not intended for use outside vaultproof.
package deploy

import "embed"

// FS holds the kustomize trees. vault/base is the hardened stack, and vault/overlays/<name> adapts it to a platform.
// ingress exposes Vault outside the cluster, and certificates has the resources for clusters with cert-manager.
// chart has the hardened values for HashiCorp's chart.
//
//go:embed all:vault all:certificates chart/values.yaml chart/objects.yaml
//go:embed ingress/base ingress/gateway ingress/overlays ingress/own-class
var FS embed.FS

// VaultBuildAnnotation, followed by a version of Vault, is an annotation on the nodes of a kind cluster
// that vaultproof created. Its value describes the build that was loaded as the official image of that version.
const VaultBuildAnnotation = "vaultproof.dev/vault-build-"
