//go:build !linux

package supervisor

import "errors"

// The supervisor runs only on Linux, but the module also compiles on macOS.

const directIO = 0

func readSockets(uint8) ([]socket, error) { return nil, errors.ErrUnsupported }
