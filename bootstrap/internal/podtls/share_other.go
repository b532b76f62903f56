//go:build !linux

package podtls

import "syscall"

func sharePort(_, _ string, _ syscall.RawConn) error { return nil }

func preferLaterListener(syscall.RawConn) {}
