package child

import "runtime"

// HostOS is the operating system of this machine, as GOOS names it. Tests replace it.
var HostOS = runtime.GOOS

// HostIsLinux reports whether this machine runs Linux.
func HostIsLinux() bool { return HostOS == "linux" }
