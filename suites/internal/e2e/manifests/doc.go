// Package manifests has the end-to-end tests of `vaultproof certify --manifests`, `gate --rollout` and
// package sandbox. Run them with `make e2e NAME=manifests`.
package manifests
