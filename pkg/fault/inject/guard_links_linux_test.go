package inject

import (
	"net"
	"os/exec"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

func TestLinkScript(t *testing.T) {
	g := NewWithT(t)
	// No listener accepts a connection, as if Vault hung.
	listen := func() (_ net.Listener, port string) {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		g.Expect(err).NotTo(HaveOccurred())
		t.Cleanup(func() { _ = listener.Close() })
		_, port, err = net.SplitHostPort(listener.Addr().String())
		g.Expect(err).NotTo(HaveOccurred())
		return listener, port
	}
	_, hung := listen()
	crowded, full := listen()
	for range 128 {
		conn, err := net.Dial("tcp", crowded.Addr().String())
		g.Expect(err).NotTo(HaveOccurred())
		t.Cleanup(func() { _ = conn.Close() })
	}
	stopped, closed := listen()
	g.Expect(stopped.Close()).To(Succeed())

	output, err := exec.CommandContext(t.Context(), "sh", "-c", linkScript, hung+" "+closed, "127.0.0.1").Output()

	g.Expect(err).NotTo(HaveOccurred())
	lines := strings.Split(string(output), "\n")
	g.Expect(lines).To(ContainElement("127.0.0.1 " + hung))
	g.Expect(lines).To(ContainElement(hung))
	g.Expect(lines).NotTo(ContainElement("127.0.0.1 " + closed))
	g.Expect(lines).NotTo(ContainElement(closed))
	g.Expect(lines).NotTo(ContainElement(full))
}
