package vaultdb

import "syscall"

// noAccessTime keeps a read from writing to the disk, which may be stalled.
const noAccessTime = syscall.O_NOATIME
