// Package deploy embeds the Kubernetes manifests, so that they are available wherever the library is imported.
// Not intended for use outside vaultproof.
package deploy

import "embed"

// FS holds the kustomize trees. vault/base is the hardened stack, and vault/overlays/<name> adapts it to a platform.
// ingress exposes Vault outside the cluster, and certificates has the resources for clusters with cert-manager.
// chart has the hardened values for HashiCorp's chart.
//
//go:embed all:vault all:certificates chart/values.yaml chart/objects.yaml
//go:embed ingress/base ingress/gateway ingress/gateway-v1alpha2 ingress/overlays ingress/own-class
var FS embed.FS
