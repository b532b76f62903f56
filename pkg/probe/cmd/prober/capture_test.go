package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// segment is an IPv4 packet with a TCP payload.
func segment(from, to string, payload string) []byte {
	a, b := netip.MustParseAddrPort(from), netip.MustParseAddrPort(to)
	raw := make([]byte, 40, 40+len(payload))
	raw[0], raw[9] = 0x45, protocolTCP
	binary.BigEndian.PutUint16(raw[2:], uint16(40+len(payload)))
	copy(raw[12:], a.Addr().AsSlice())
	copy(raw[16:], b.Addr().AsSlice())
	binary.BigEndian.PutUint16(raw[20:], a.Port())
	binary.BigEndian.PutUint16(raw[22:], b.Port())
	raw[32] = 5 << 4
	return append(raw, payload...)
}

func TestSeekerFindsPlaintext(t *testing.T) {
	const client, pod, other = "10.0.0.9:1000", "10.0.0.1:8200", "10.0.0.2:8200"
	for name, c := range map[string]struct {
		packets [][]byte
		found   int
		seen    int64
	}{
		"to the pod":          {[][]byte{segment(client, pod, "X-Vault-Token: canary\r\n")}, 1, 1},
		"from the pod":        {[][]byte{segment(pod, client, "canary")}, 1, 1},
		"over two packets":    {[][]byte{segment(client, pod, "a can"), segment(client, pod, "ary b"), segment(client, pod, "ary")}, 1, 3},
		"twice":               {[][]byte{segment(client, pod, "canarycanary")}, 2, 1},
		"of two connections":  {[][]byte{segment(client, pod, "can"), segment("10.0.0.9:1001", pod, "ary")}, 0, 2},
		"to another pod":      {[][]byte{segment(client, other, "canary")}, 0, 0},
		"encrypted":           {[][]byte{segment(client, pod, "\x17\x03\x03\x00\x06\x11\x22\x33\x44\x55\x66")}, 0, 1},
		"cut off":             {[][]byte{segment(client, pod, "canary")[:30]}, 0, 0},
		"an empty one":        {[][]byte{segment(client, pod, "")}, 0, 1},
		"something else":      {[][]byte{{0x60}, {}, []byte(strings.Repeat("x", 60))}, 0, 0},
		"with a wrong header": {[][]byte{append(segment(client, pod, "")[:32], 0x10, 0, 0, 0, 0, 0, 0, 0)}, 0, 0},
	} {
		s := newPayloadScanner(netip.MustParseAddr("10.0.0.1"), "veth0", map[string][]byte{"token": []byte("canary")})
		for _, p := range c.packets {
			s.packet(p)
		}
		if s.seen.Found["token"] != c.found || s.seen.Packets != c.seen {
			t.Errorf("%s: found %d in %d packets, want %d in %d", name, s.seen.Found["token"], s.seen.Packets, c.found, c.seen)
		}
	}
}

func TestHostRoute(t *testing.T) {
	const table = `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
eth0	00000000	010012AC	0003	0	0	0	00000000	0	0	0
eth0	0000F40A	030012AC	0003	0	0	0	00FFFFFF	0	0	0
veth1234	0503F40A	00000000	0005	0	0	0	FFFFFFFF	0	0	0
`
	for pod, want := range map[string]string{"10.244.3.5": "veth1234", "10.244.3.6": "", "10.244.0.0": ""} {
		got, err := hostRoute(strings.NewReader(table), netip.MustParseAddr(pod))
		if err != nil || got != want {
			t.Errorf("the route to %s is over %q (%v), want %q", pod, got, err, want)
		}
	}
}

// syncBuffer holds a command's output and can be read while the command runs.
type syncBuffer struct{ testutil.Buffer }

func (s *syncBuffer) has(text string) bool { return strings.Contains(s.String(), text) }

// found reports whether a line of the capture output has a match for name.
func (s *syncBuffer) found(name string) bool {
	for line := range strings.Lines(s.String()) {
		var c captured
		if json.Unmarshal([]byte(line), &c) == nil && c.Found[name] > 0 {
			return true
		}
	}
	return false
}

// TestCapture sends a string over loopback in plaintext and expects the capture to find it.
func TestCapture(t *testing.T) {
	probe, err := openCapture("lo")
	if errors.Is(err, unix.EPERM) {
		t.Skip("capturing packets requires CAP_NET_RAW")
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = unix.Close(probe)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &syncBuffer{}
	ended := make(chan error, 1)
	go func() {
		ended <- capture(ctx, out, []string{"-ip", "127.0.0.1", "-find", "token=a-canary-in-clear", "-find", "other=never-sent-by-anyone"})
	}()
	address := testutil.Serve(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
	testutil.Eventually(t, "a capture of the text", func() bool {
		conn, err := net.Dial("tcp", address)
		testutil.Must(t, err)
		defer conn.Close()
		_, _ = io.WriteString(conn, "X-Vault-Token: a-canary-in-clear\r\n")
		return out.found("token")
	})
	if out.found("other") {
		t.Error("a text that was not sent was found")
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestCaptureUsage(t *testing.T) {
	for _, args := range [][]string{nil, {"-ip", "nowhere", "-find", "a=b"}, {"-ip", "10.0.0.1"}, {"-ip", "10.0.0.1", "-find", "a"}, {"-x"}} {
		if err := capture(t.Context(), io.Discard, args); !errors.Is(err, errUsage) {
			t.Errorf("%q returned %v, want a usage error", args, err)
		}
	}
}
