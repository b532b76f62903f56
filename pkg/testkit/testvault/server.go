package testvault

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

const (
	// responseTimeout is how long Vault may take to respond on a busy machine.
	responseTimeout = time.Minute
	// logTail is how much of a server's log is shown, in bytes.
	logTail = 4000
)

// Server is a restartable Vault process on loopback, and its data. Change its fields before it is configured.
type Server struct {
	Name        string // of the Raft node and of its files
	Binary      string
	Listen      string // the address of the API
	ClusterAddr string // the address that it advertises to its peers
	Plaintext   bool

	host          *Host
	clusterListen string
	mu            sync.Mutex
	process       *child.Process // the most recent one
}

// Server reserves the ports of a server without starting it. At the end of the test, the server is killed, and its
// log is shown if the test has failed.
func (h *Host) Server(name string) *Server {
	h.t.Helper()
	cluster := testprogram.Address(h.t)
	s := &Server{Name: name, Binary: h.binary, Listen: testprogram.Address(h.t), ClusterAddr: cluster, host: h, clusterListen: cluster}
	testutil.Must(h.t, os.MkdirAll(s.Data(), 0o700))
	h.t.Cleanup(func() {
		s.Kill()
		if h.t.Failed() {
			h.t.Logf("end of the log of %s:\n%s", name, child.Tail(s.Log(), logTail))
		}
	})
	return s
}

// URL returns the API address.
func (s *Server) URL() string {
	if s.Plaintext {
		return "http://" + s.Listen
	}
	return "https://" + s.Listen
}

// Data returns the data directory.
func (s *Server) Data() string { return s.host.Path(s.Name) }

// Config returns the path of the configuration file.
func (s *Server) Config() string { return s.host.Path(s.Name + ".hcl") }

// Log returns the path of the log, which continues across restarts.
func (s *Server) Log() string { return s.host.Path(s.Name + ".log") }

// BaseConfig returns the server's configuration without a storage stanza.
func (s *Server) BaseConfig() string {
	return fmt.Sprintf(`disable_mlock = true
api_addr = %q
cluster_addr = "https://%s"
listener "tcp" {
  address = %q
  cluster_address = %q
  tls_disable = %t
  tls_cert_file = %q
  tls_key_file = %q
}
`, s.URL(), s.ClusterAddr, s.Listen, s.clusterListen, s.Plaintext, s.host.Path("tls.crt"), s.host.Path("tls.key"))
}

// Configure writes a configuration with Raft storage that joins peers, with more appended.
func (s *Server) Configure(more string, peers ...*Server) {
	s.host.t.Helper()
	var joins strings.Builder
	for _, peer := range peers {
		fmt.Fprintf(&joins, `  retry_join {
    leader_api_addr = %q
    leader_ca_cert_file = %q
    leader_tls_servername = "localhost"
  }
`, peer.URL(), s.host.Path("ca.crt"))
	}
	testutil.WriteFile(s.host.t, s.Config(), s.BaseConfig()+fmt.Sprintf(`storage "raft" {
  path = %q
  node_id = %q
  performance_multiplier = "1"
%s}
%s
`, s.Data(), s.Name, joins.String(), more))
}

// Command returns the command that runs the server with additional variables, given as NAME=VALUE.
func (s *Server) Command(env ...string) *exec.Cmd {
	cmd := exec.Command(s.Binary, "server", "-config="+s.Config())
	cmd.Env = append(os.Environ(), env...)
	return cmd
}

// Run starts a command that runs the server, and does not wait for a response.
func (s *Server) Run(cmd *exec.Cmd) error {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Setpgid = true // so that all processes end together, as in a container
	s.mu.Lock()
	defer s.mu.Unlock()
	process, err := child.Start(cmd, s.Log())
	if err == nil {
		s.process = process
	}
	return err
}

// Start runs [Server.Command] and waits until the server responds.
func (s *Server) Start(env ...string) {
	t := s.host.t
	t.Helper()
	testutil.Must(t, s.Run(s.Command(env...)))
	client := s.Client("")
	testutil.Retry(t, "a response from "+s.Name, func() error {
		if s.Process().Exited() {
			t.Fatalf("%s exited during startup", s.Name)
		}
		_, err := client.Sys().SealStatus()
		return err
	})
}

// Process returns the process that was started last, or nil.
func (s *Server) Process() *child.Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.process
}

// Kill kills the server if it is running.
func (s *Server) Kill() {
	if process := s.Process(); process != nil {
		if err := process.Kill(); err != nil {
			s.host.t.Error(err)
		}
	}
}

// Terminate stops the server as the kubelet does. The channel is closed when it has exited.
func (s *Server) Terminate() <-chan struct{} {
	s.host.t.Helper()
	process := s.Process()
	testutil.Must(s.host.t, process.Signal(syscall.SIGTERM))
	return process.Done()
}

// CloseClusterPortLate keeps the cluster port of a sealed server bound for a moment, as Vault does on a busy machine.
func (s *Server) CloseClusterPortLate() {
	s.host.t.Helper()
	testutil.Retry(s.host.t, "a free cluster port", func() error {
		listener, err := net.Listen("tcp", s.clusterListen)
		if err == nil {
			time.AfterFunc(vaultclient.PortRelease/10, func() { _ = listener.Close() })
		}
		return err
	})
}

// Client returns a client that uses the given token and does not retry.
func (s *Server) Client(token string) *api.Client {
	s.host.t.Helper()
	c, err := vaultclient.New(&api.Config{Address: s.URL(), HttpClient: &http.Client{Timeout: responseTimeout,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.host.Roots, ServerName: "localhost"}}}}, token)
	testutil.Must(s.host.t, err)
	return c
}

// Active reports whether the server is the leader.
func (s *Server) Active() bool {
	leader, err := s.Client("").Sys().Leader()
	return err == nil && leader.IsSelf
}

// Raft returns the names of the cluster's servers and voters.
func (s *Server) Raft(token string) (servers, voters []string, err error) {
	secret, err := s.Client(token).Logical().Read("sys/storage/raft/configuration")
	if err != nil {
		return nil, nil, err
	}
	for _, one := range secret.Data["config"].(map[string]any)["servers"].([]any) {
		m := one.(map[string]any)
		name := fmt.Sprint(m["node_id"])
		servers = append(servers, name)
		if m["voter"] == true {
			voters = append(voters, name)
		}
	}
	return servers, voters, nil
}
