package offline

import (
	"runtime"

	"golang.org/x/sys/unix"
)

// Offsets in struct seccomp_data. Only the low half of an argument is needed, and it comes first.
const (
	offNumber = 0
	offArch   = 4
)

func offArgument(n uint32) uint32 { return 16 + 8*n }

// x32 marks system calls of amd64's x32 ABI, which are numbered differently.
const x32 = 0x40000000

const (
	allow  = unix.SECCOMP_RET_ALLOW
	refuse = unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)
)

// architectures maps GOARCH to the audit architecture. System call numbers differ between them.
var architectures = map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}

// refuseConnections returns a filter that blocks outbound traffic: connect, TCP Fast Open, connectionless sockets,
// and io_uring, whose connect bypasses seccomp. Listening, accepting and responding are allowed. onConnect is the
// result for connect, which must not let the kernel run it. Without strict, it allows the sockets that DNS needs.
func refuseConnections(onConnect uint32, strict bool) ([]unix.SockFilter, error) {
	arch, known := architectures[runtime.GOARCH]
	if !known {
		return nil, errArchitecture
	}
	filter := []unix.SockFilter{
		load(offArch), equal(arch, 1, 0), result(refuse),
		load(offNumber), {Code: unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K, Jf: 1, K: x32}, result(refuse),
	}
	filter = append(filter,
		equal(unix.SYS_CONNECT, 0, 1), result(onConnect),
		equal(unix.SYS_IO_URING_SETUP, 0, 1), result(refuse))
	for _, send := range []struct{ call, flags uint32 }{{unix.SYS_SENDTO, 3}, {unix.SYS_SENDMSG, 2}, {unix.SYS_SENDMMSG, 3}} {
		filter = append(filter, equal(send.call, 0, 4),
			load(offArgument(send.flags)), unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JSET | unix.BPF_K, Jf: 1, K: unix.MSG_FASTOPEN},
			result(refuse), result(allow))
	}
	if !strict {
		return append(filter, result(allow)), nil
	}
	return append(filter,
		equal(unix.SYS_SOCKET, 1, 0), result(allow),
		// Netlink is needed to list network interfaces.
		load(offArgument(0)), equal(unix.AF_UNIX, 9, 0), equal(unix.AF_NETLINK, 8, 0), equal(unix.AF_INET, 1, 0), equal(unix.AF_INET6, 0, 7),
		load(offArgument(1)), unix.SockFilter{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: 0xf}, equal(unix.SOCK_STREAM, 0, 4),
		load(offArgument(2)), equal(0, 1, 0), equal(unix.IPPROTO_TCP, 0, 1),
		result(allow), result(refuse)), nil
}

func load(offset uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
}

// equal skips yes instructions if the loaded value is k, and no instructions otherwise.
func equal(k uint32, yes, no uint8) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jt: yes, Jf: no, K: k}
}

func result(k uint32) unix.SockFilter {
	return unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: k}
}
