package supervisor

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/internal/offline"
	"github.com/vaultproof/vaultproof/pkg/base/egress"
)

const (
	dnsPort = "53"
	// kmsHost is custody.KMSHost, whose package would triple the size of this program.
	kmsHost = "cloudkms.googleapis.com"
	// metadataServer is where Google's library gets its token by default.
	metadataServer = "169.254.169.254"
)

// isolate runs Vault so that it can connect only to its peers, its sidecar, DNS and Cloud KMS. A copy of another Vault's
// data would otherwise revoke that Vault's leases and rotate its passwords. NetworkPolicies cannot prevent that: they
// only add permissions, and they admit the API server and all of Google's APIs.
func (c container) isolate(args []string) error {
	command := exec.Command(args[0], args[1:]...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	ports := []string{dnsPort, urlPort(c.getenv("VAULT_API_ADDR")), urlPort(c.getenv("VAULT_CLUSTER_ADDR"))}
	addresses := []string{"127.0.0.1:" + c.getenv("KUBERNETES_SERVICE_PORT")}
	if c.autoUnseal() {
		proxy, err := serveKMSProxy()
		if err != nil {
			return fmt.Errorf("starting the proxy to Cloud KMS: %w", err)
		}
		metadata := cmp.Or(c.getenv("GCE_METADATA_HOST"), metadataServer)
		addresses = append(addresses, proxy, metadata, metadata+":80")
		command.Env = append(os.Environ(), "HTTPS_PROXY=http://"+proxy, "NO_PROXY=vault-active,.vault-internal,.cluster.local")
	}
	c.logf("this Vault is a copy, and cannot connect to the backends of its secrets engines and auth methods")
	ended, err := offline.StartLimited(command, func(to netip.AddrPort) bool {
		return slices.Contains(ports, fmt.Sprint(to.Port())) || slices.Contains(addresses, to.String())
	})
	if err != nil {
		return err
	}
	// Only now, because Vault must inherit that SIGHUP is ignored.
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT)
	go func() {
		for received := range signals {
			_ = command.Process.Signal(received) // Vault may have exited
		}
	}()
	err = c.control.Update(func(s *control.State) { s.Process.PID = command.Process.Pid })
	return errors.Join(err, <-ended)
}

// serveKMSProxy returns the address of a proxy that leads only to Cloud KMS, and runs until the process exits.
func serveKMSProxy() (address string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	// Vault retries each revocation, so logging the refusals would flood the log.
	proxy := egress.Proxy{Hosts: []string{kmsHost}, Log: slog.New(slog.DiscardHandler)}
	server := &http.Server{Handler: proxy, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }()
	return listener.Addr().String(), nil
}
