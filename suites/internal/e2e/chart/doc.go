// Package chart verifies deploy/chart and the fixes that lint prints against HashiCorp's chart, without a cluster.
// Run it with `VAULT_CHART=/path/to/vault-helm make e2e NAME=chart`.
package chart
