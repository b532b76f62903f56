package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// captureTick is the socket's read timeout, after which the counts are printed.
	captureTick = 200 * time.Millisecond
	// maxPacket exceeds the size of any packet, including those that the kernel has coalesced.
	maxPacket = 256 << 10
)

// captured summarizes one pod's traffic. Search strings appear by name only, never by content.
type captured struct {
	Interface string         `json:"interface"` // empty means all interfaces of the node
	Packets   int64          `json:"packets"`
	Bytes     int64          `json:"bytes"` // of TCP payload
	Found     map[string]int `json:"found"`
}

// capture counts the traffic to and from a pod on this node, and how often each search string appears in it in
// plaintext. It prints the counts as a line of JSON whenever they change. It needs the host network and CAP_NET_RAW.
func capture(ctx context.Context, out io.Writer, args []string) error {
	flags := flag.NewFlagSet("capture", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	ip := flags.String("ip", "", "")
	texts := map[string][]byte{}
	flags.Func("find", "", func(value string) error {
		name, text, ok := strings.Cut(value, "=")
		if !ok || name == "" || text == "" {
			return errors.New("-find must be NAME=TEXT")
		}
		texts[name] = []byte(text)
		return nil
	})
	if err := flags.Parse(args); err != nil {
		return fmt.Errorf("%w: %w", errUsage, err)
	}
	pod, err := netip.ParseAddr(*ip)
	if err != nil || len(texts) == 0 {
		return fmt.Errorf("%w: capture requires -ip ADDRESS and at least one -find NAME=TEXT", errUsage)
	}
	name, err := interfaceTo(pod)
	if err != nil {
		return err
	}
	socket, err := openCapture(name)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	return watchPackets(ctx, socket, newPayloadScanner(pod, name, texts), out)
}

// openCapture opens a socket that gets a copy of each packet of an interface, or of all.
func openCapture(name string) (int, error) {
	// Packet sockets take the protocol in network byte order.
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(all))
	if err != nil {
		return 0, fmt.Errorf("opening a packet socket, which requires CAP_NET_RAW: %w", err)
	}
	index := 0
	if name != "" {
		link, err := net.InterfaceByName(name)
		if err != nil {
			return 0, errors.Join(fmt.Errorf("looking for interface %s: %w", name, err), unix.Close(socket))
		}
		index = link.Index
	}
	wait := unix.NsecToTimeval(int64(captureTick))
	err = errors.Join(
		unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &wait),
		unix.Bind(socket, &unix.SockaddrLinklayer{Protocol: all, Ifindex: index}))
	if err != nil {
		return 0, errors.Join(fmt.Errorf("listening on interface %q: %w", name, err), unix.Close(socket))
	}
	return socket, nil
}

// watchPackets reads until ctx is done.
func watchPackets(ctx context.Context, socket int, seek *payloadScanner, out io.Writer) error {
	buffer := make([]byte, maxPacket)
	printed := int64(-1)
	for ctx.Err() == nil {
		n, _, err := unix.Recvfrom(socket, buffer, 0)
		quiet := errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR)
		if err != nil && !quiet {
			return fmt.Errorf("reading packets: %w", err)
		}
		if err == nil {
			seek.packet(buffer[:n])
		}
		if seek.seen.Packets == printed || !quiet && !seek.due() {
			continue
		}
		printed = seek.seen.Packets
		if err := json.NewEncoder(out).Encode(seek.seen); err != nil {
			return fmt.Errorf("printing the capture results: %w", err)
		}
	}
	return nil
}

// interfaceTo returns the interface dedicated to a pod; routed pod networks have a host route for each pod. It returns
// "" if there is none, in which case all interfaces are captured.
func interfaceTo(pod netip.Addr) (string, error) {
	if !pod.Is4() {
		return "", nil
	}
	file, err := os.Open("/proc/net/route")
	if err != nil {
		return "", fmt.Errorf("reading the node's routing table: %w", err)
	}
	defer file.Close()
	return hostRoute(file, pod)
}

// hostRoute finds the interface of the host route to pod in the kernel's routing table, where addresses are
// hexadecimal in host byte order.
func hostRoute(table io.Reader, pod netip.Addr) (string, error) {
	var want [4]byte
	binary.NativeEndian.PutUint32(want[:], binary.BigEndian.Uint32(pod.AsSlice()))
	destination := strings.ToUpper(hex.EncodeToString(want[:]))
	lines := bufio.NewScanner(table)
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		if len(fields) > 7 && fields[1] == destination && fields[7] == "FFFFFFFF" {
			return fields[0], nil
		}
	}
	if err := lines.Err(); err != nil {
		return "", fmt.Errorf("reading the node's routing table: %w", err)
	}
	return "", nil
}
