//go:build e2e && linux

package robustness

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// keyStoreEndpoint is on each pod's loopback interface, for which the key store's certificate is valid.
const keyStoreEndpoint = "127.0.0.1:443"

// subnets counts the clusters' networks. They exist only in the test's network namespace.
var subnets atomic.Int32

// address returns the address of the Service and the API server for 0, and otherwise that of a pod.
func (d *deployment) address(host int) string {
	return fmt.Sprintf("10.%d.%d.%d", d.subnet/256, d.subnet%256, host+1)
}

func (p *pod) network() string { return "/run/netns/" + p.ip }

// connect creates the cluster's network, and starts the servers that its pods use.
func (d *deployment) connect() {
	bridge := fmt.Sprint("bridge", d.subnet)
	d.ip("link add name %[1]s up type bridge; address add %[2]s/24 dev %[1]s", bridge, d.address(0))
	hosts := "127.0.0.1 localhost\n" + d.address(0) + " vault-active\n"
	for _, alias := range d.set.Spec.Template.Spec.HostAliases {
		hosts += alias.IP + " " + strings.Join(alias.Hostnames, " ") + "\n"
	}
	for _, p := range d.pods {
		hosts += fmt.Sprintf("%s %[2]s.vault-internal.%[3]s.svc.cluster.local %[2]s.vault-internal\n", p.ip, p.name, namespace)
	}
	for _, p := range d.pods {
		d.ip("netns add %[1]s; link add name v%[1]s up master %[2]s type veth peer name eth0 netns %[1]s; "+
			"-n %[1]s link set lo up; -n %[1]s link set eth0 up; -n %[1]s address add %[1]s/24 dev eth0", p.ip, bridge)
		must(d.w.t, os.WriteFile(p.path("hosts"), []byte(hosts), 0o600))
		go d.relay(d.closeLater(p.listen(keyStoreEndpoint)), func() string {
			if d.cutOff.Load() {
				return ""
			}
			return d.w.keyStore.Endpoint
		})
		go d.w.serveFailpoints(p, d.closeLater(net.Listen("unix", p.path("failpoints", "socket"))))
	}
	go d.relay(d.closeLater(net.Listen("tcp", d.address(0)+":8200")), func() string {
		p := d.api.endpoint()
		if p == nil {
			return ""
		}
		return p.ip + ":8200"
	})
	d.serveAPI()
}

func (d *deployment) serveAPI() {
	ca, err := issuer.NewCA("kubernetes", time.Hour)
	must(d.w.t, err)
	pair, err := ca.Server("kubernetes", []string{d.address(0)}, time.Hour)
	must(d.w.t, err)
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(d.w.t, err)
	d.clusterCA = ca.PEM()
	listener := d.closeLater(tls.Listen("tcp", d.address(0)+":443", &tls.Config{Certificates: []tls.Certificate{certificate}}))
	server := &http.Server{Handler: d.api.handler(), ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = server.Serve(listener) }()
}

// ip runs commands of iproute2, which are separated by semicolons.
func (d *deployment) ip(format string, args ...any) {
	for command := range strings.SplitSeq(fmt.Sprintf(format, args...), ";") {
		output, err := exec.Command("ip", strings.Fields(command)...).CombinedOutput()
		if err != nil {
			d.w.fatalf("ip %s: %v: %s", command, err, output)
		}
	}
}

func (d *deployment) closeLater(listener net.Listener, err error) net.Listener {
	must(d.w.t, err)
	context.AfterFunc(d.exists, func() { _ = listener.Close() })
	return listener
}

// listen listens in the pod's network namespace.
func (p *pod) listen(address string) (listener net.Listener, err error) {
	file, err := os.Open(p.network())
	if err != nil {
		return nil, err
	}
	defer file.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // the thread ends with this goroutine
		err = unix.Setns(int(file.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			listener, err = net.Listen("tcp", address)
		}
	}()
	<-done
	return listener, err
}

// relay forwards each connection to the address that route returns, for as long as it returns one.
func (d *deployment) relay(listener net.Listener, route func() string) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			server, err := net.Dial("tcp", route())
			if err != nil {
				return
			}
			defer server.Close()
			go func() {
				_, _ = io.Copy(client, server)
				_ = client.Close()
			}()
			_, _ = io.Copy(server, routed{client, route})
		}()
	}
}

// routed fails once its connection has no route.
type routed struct {
	io.Reader
	route func() string
}

func (r routed) Read(buffer []byte) (int, error) {
	n, err := r.Reader.Read(buffer)
	if r.route() == "" {
		return 0, net.ErrClosed
	}
	return n, err
}
