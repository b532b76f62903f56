//go:build !linux

package supervisor

import "errors"

func (container) isolate([]string) error { return errors.ErrUnsupported }
