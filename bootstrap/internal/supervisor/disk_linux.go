package supervisor

import "golang.org/x/sys/unix"

const directIO = unix.O_DIRECT
