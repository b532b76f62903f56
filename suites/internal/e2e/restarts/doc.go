// Package e2e verifies that planned restarts of the hardened stack fail no request: make e2e NAME=restarts.
package e2e
