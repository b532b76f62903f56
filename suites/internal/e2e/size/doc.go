// Package size has the end-to-end test of a large Vault. It requires an empty stack, and leaves it filled.
package size
