//go:build !failpoints

// Package failpoint lets a test build kill or stop the sidecar at a named point. In other builds Hit does nothing.
package failpoint

import "flag"

// Flags adds the flags that select or record failpoints in a test build.
func Flags(*flag.FlagSet) {}

// Hit marks a named failpoint.
func Hit(string) {}
