// Package runner applies Terraform modules to a Vault with an unmodified Terraform or OpenTofu binary. It keeps
// their files in one directory that only the current user can read.
// Not intended for use outside vaultproof.
//
// The token is fetched before each command and passed only in the environment, never in a file, an argument or a
// Terraform variable. The user's own configuration is ignored, such as a token in the home directory or a log level
// that would log tokens.
package runner
