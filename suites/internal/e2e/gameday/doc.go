// Package gameday tests held faults against a real Prometheus with the stack's own rules:
//
//	make e2e NAME=gameday
//
// It requires prometheus in PATH, as Debian's package of that name installs it.
package gameday
