// Package gitops has the end-to-end tests of the stack with cert-manager, of its printed manifests, and of patches on
// kind. They require kubectl. If a test is killed, delete cert-manager's CRDs before the next `make up`.
package gitops
