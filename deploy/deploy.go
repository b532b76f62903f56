// Package deploy embeds the manifests that are put into a cluster, so that the
// library carries them wherever it is imported.
// Not intended for use outside vaultproof.
package deploy

import "embed"

// FS holds the kustomize trees: vault/base is the hardened stack, vault/overlays/<name>
// what a platform changes about it; ingress likewise is the way in from outside.
// certificates is what cert-manager is asked for, where a cluster has it.
// chart has the hardened values for HashiCorp's chart, which remediation texts point to.
//
//go:embed all:vault all:ingress all:certificates chart/values.yaml chart/objects.yaml
var FS embed.FS
