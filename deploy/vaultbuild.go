package deploy

// VaultBuildAnnotation, followed by a version of Vault, is an annotation on the nodes of a kind cluster
// that vaultproof created. Its value describes the build that was loaded as the official image of that version.
const VaultBuildAnnotation = "vaultproof.dev/vault-build-"
