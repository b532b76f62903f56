//go:build !linux

package supervisor

// directIO has no flag here. The supervisor runs only on Linux, but the module also compiles on macOS.
const directIO = 0
