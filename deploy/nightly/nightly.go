// Package nightly embeds the manifests for nightly runs: an in-cluster CronJob with minimal RBAC permissions, and example
// pipelines for GitHub Actions and GitLab. The deployer does not apply them.
// Not intended for use outside vaultproof.
package nightly

import "embed"

// FS holds a kustomize tree, and the examples under pipelines.
//
//go:embed base components overlays pipelines
var FS embed.FS
