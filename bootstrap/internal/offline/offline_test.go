package offline

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// childEnv makes the test binary connect to the listed addresses instead of running tests.
const childEnv = "OFFLINE_TEST_PLACES"

// nestedEnv makes it try only the first address.
const nestedEnv = "OFFLINE_TEST_NESTED"

func TestMain(m *testing.M) {
	if places, is := os.LookupEnv(childEnv); is {
		tcp, rest, _ := strings.Cut(places, " ")
		udp, socket, _ := strings.Cut(rest, " ")
		child(tcp, udp, socket)
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// child prints how each attempt to reach a place went.
func child(tcp, udp, socket string) {
	attempt := func(name string, err error) {
		outcome := "allowed"
		if errors.Is(err, syscall.EPERM) {
			outcome = "refused"
		} else if err != nil {
			outcome = err.Error()
		}
		fmt.Printf("%s: %s\n", name, outcome)
	}
	dial := func(network, address string) error {
		c, err := net.Dial(network, address)
		if err == nil {
			_, err = c.Write([]byte("x"))
			c.Close()
		}
		return err
	}
	attempt("tcp", dial("tcp", tcp))
	if os.Getenv(nestedEnv) != "" {
		return
	}
	attempt("udp", dial("udp", udp))
	attempt("unix", dial("unix", socket))
	attempt("unconnected udp", func() error {
		c, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		defer c.Close()
		to, _ := net.ResolveUDPAddr("udp", udp)
		_, err = c.WriteTo([]byte("x"), to)
		return err
	}())
	attempt("tcp fast open", func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		to, _ := net.ResolveTCPAddr("tcp", tcp)
		return unix.Sendto(fd, []byte("x"), unix.MSG_FASTOPEN, &unix.SockaddrInet4{Port: to.Port, Addr: [4]byte(to.IP.To4())})
	}())
	attempt("a program that it starts", func() error {
		nested := exec.Command("/proc/self/exe")
		nested.Env = append(os.Environ(), nestedEnv+"=1")
		out, err := nested.Output()
		if err == nil && strings.HasPrefix(string(out), "tcp: refused") {
			err = syscall.EPERM
		}
		return err
	}())
	_, err := net.Interfaces()
	attempt("interfaces", err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	attempt("listen", err)
	if err != nil {
		return
	}
	fmt.Println("at", l.Addr())
	c, err := l.Accept()
	if err == nil {
		_, err = io.Copy(c, c)
	}
	attempt("answer", err)
}

// An offline program cannot open connections that an online one can, but still accepts them.
func TestStart(t *testing.T) {
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	socket, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	offline := func(c *exec.Cmd) (<-chan error, error) { return Start(c, "") }
	online := func(c *exec.Cmd) (<-chan error, error) {
		end := make(chan error, 1)
		err := c.Start()
		go func() { end <- c.Wait() }()
		return end, err
	}
	for name, start := range map[string]func(*exec.Cmd) (<-chan error, error){"offline": offline, "online": online} {
		t.Run(name, func(t *testing.T) {
			command := exec.Command(os.Args[0])
			command.Env = append(os.Environ(), childEnv+"="+tcp.Addr().String()+" "+udp.LocalAddr().String()+" "+socket.Addr().String())
			out, in, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer out.Close()
			command.Stdout, command.Stderr = in, in
			ended, err := start(command)
			in.Close()
			if err != nil {
				t.Fatal(err)
			}
			got := map[string]string{}
			for {
				var line []byte
				for b := make([]byte, 1); ; line = append(line, b[0]) {
					if _, err := out.Read(b); err != nil || b[0] == '\n' {
						break
					}
				}
				if len(line) == 0 {
					break
				}
				if at, is := strings.CutPrefix(string(line), "at "); is {
					expectEcho(t, at)
					continue
				}
				what, outcome, _ := strings.Cut(string(line), ": ")
				got[what] = outcome
			}
			if err := <-ended; err != nil {
				t.Errorf("the program ended with %v", err)
			}
			reached := map[string]string{"offline": "refused", "online": "allowed"}[name]
			for _, what := range []string{"tcp", "udp", "unix", "unconnected udp", "tcp fast open", "a program that it starts"} {
				if got[what] != reached {
					t.Errorf("%s was %q, want %s", what, got[what], reached)
				}
			}
			for _, what := range []string{"interfaces", "listen", "answer"} {
				if got[what] != "allowed" {
					t.Errorf("%s was %q, want allowed", what, got[what])
				}
			}
		})
	}
	// The parent process can still connect from any thread.
	for range 50 {
		c, err := net.Dial("tcp", tcp.Addr().String())
		if err != nil {
			t.Fatalf("this process is restricted as well: %v", err)
		}
		c.Close()
	}
}

func TestEveryConnectionLeadsToTheProxy(t *testing.T) {
	var atProxy, elsewhere atomic.Int32
	proxy := testutil.Serve(t, func(net.Conn) { atProxy.Add(1) })
	destination := testutil.Serve(t, func(net.Conn) { elsewhere.Add(1) })
	command := exec.Command(os.Args[0])
	command.Env = append(os.Environ(), childEnv+"="+destination, nestedEnv+"=1")
	ended, err := Start(command, proxy)
	testutil.Must(t, err)
	testutil.Must(t, <-ended)
	testutil.Eventually(t, "a connection at the proxy", func() bool { return atProxy.Load() > 0 })
	if elsewhere.Load() != 0 {
		t.Error("the program reached the destination that it named")
	}
}

func TestOnlyAllowedDestinationsAreReached(t *testing.T) {
	peer, backend := testutil.Serve(t, func(net.Conn) {}), testutil.Serve(t, func(net.Conn) {})
	for destination, want := range map[string]string{peer: "tcp: allowed\n", backend: "tcp: refused\n"} {
		var out strings.Builder
		command := exec.Command(os.Args[0])
		command.Env, command.Stdout = append(os.Environ(), childEnv+"="+destination, nestedEnv+"=1"), &out
		ended, err := StartLimited(command, func(to netip.AddrPort) bool { return to.String() == peer })
		testutil.Must(t, err)
		testutil.Must(t, <-ended)
		if out.String() != want {
			t.Errorf("the result is %q, want %q", out.String(), want)
		}
	}
}

// expectEcho sends a message to address and expects an echo.
func expectEcho(t *testing.T, address string) {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Error(err)
		return
	}
	defer c.Close()
	if _, err := c.Write([]byte("hello")); err != nil {
		t.Error(err)
	}
	if err := c.(*net.TCPConn).CloseWrite(); err != nil {
		t.Error(err)
	}
	if answer, err := io.ReadAll(c); err != nil || string(answer) != "hello" {
		t.Errorf("it responds %q (error %v), want what it was sent", answer, err)
	}
}

func TestStartErrors(t *testing.T) {
	if _, err := Start(exec.Command("/none"), ""); err == nil || !strings.Contains(err.Error(), "/none") {
		t.Errorf("error %v, want one that names the program", err)
	}
}
