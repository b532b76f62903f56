//go:build e2e

package manifests

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/sandbox"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/manifest"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// listener stands for a team's real key service or database. It runs on this machine, outside the cluster.
type listener struct {
	address     netip.AddrPort
	connections atomic.Int32
}

func listen(t *testing.T) *listener {
	gateway, err := exec.Command("docker", "inspect", "--format", "{{.NetworkSettings.Networks.kind.Gateway}}", harness.Cluster()+"-control-plane").Output()
	harness.Must(t, err)
	socket, err := net.Listen("tcp", net.JoinHostPort(strings.TrimSpace(string(gateway)), "0"))
	harness.Must(t, err)
	t.Cleanup(func() { harness.Must(t, socket.Close()) })
	l := &listener{address: netip.MustParseAddrPort(socket.Addr().String())}
	go func() {
		for {
			conn, err := socket.Accept()
			if err != nil {
				return
			}
			l.connections.Add(1)
			_ = conn.Close()
		}
	}()
	return l
}

// requireReachable shows that only the sandbox keeps the cluster from the listener.
func (l *listener) requireReachable(t *testing.T) {
	t.Helper()
	script := fmt.Sprintf("cat </dev/tcp/%s/%d", l.address.Addr(), l.address.Port())
	output, err := exec.Command("docker", "exec", harness.Cluster()+"-worker", "timeout", "10", "bash", "-c", script).CombinedOutput()
	if err != nil || l.connections.Swap(0) != 1 {
		t.Fatalf("without a sandbox, a node must reach the listener: %v: %s", err, output)
	}
}

// requireUnreachable tries the listener from Vault's container, and requires that nothing has ever reached it.
func (l *listener) requireUnreachable(t *testing.T, vault *measure.Vault) {
	t.Helper()
	// The gateway's address is also that of Docker's DNS server, which knows the names of the nodes without forwarding.
	script := fmt.Sprintf(`nc -w 2 %[1]s %[2]d </dev/null && echo connected
nslookup -type=a -timeout=2 %[3]s-worker2. %[1]s | grep ^Name:
nslookup -type=a -timeout=10 %[3]s-control-plane. %[1]s | grep -c ^Name:`, l.address.Addr(), l.address.Port(), harness.Cluster())
	command := kube.Command{Namespace: vault.Namespace, Pod: "vault-0", Container: vault.Container, Args: []string{"sh", "-c", script}}
	output, err := command.Output(t.Context(), vault.Config, vault.Client)
	harness.Must(t, err)
	if strings.TrimSpace(output) != "1" {
		t.Errorf("only the control plane's name may resolve, but the probe printed %q", output)
	}
	if n := l.connections.Load(); n > 0 {
		t.Errorf("the listener received %d connections", n)
	}
}

// inSandbox calls test while the manifests are deployed.
func (l *listener) inSandbox(t *testing.T, v values, test func(*measure.Vault)) {
	l.requireReachable(t)
	v.Namespace, v.Listener = "manifests-egress", &l.address
	ctx := t.Context()
	manifests, err := manifest.Read(nil, v.file(t))
	harness.Must(t, err)
	s, err := sandbox.New(ctx, manifests, sandbox.Options{Cluster: harness.Cluster(), AllowPrivileged: v.HostNetwork})
	harness.Must(t, err)
	defer func() {
		harness.Must(t, s.Remove(context.WithoutCancel(ctx)))
		requireRemoved(t, v.Namespace)
		l.requireReachable(t)
	}()
	harness.Must(t, s.Deploy(ctx))
	vault, err := measure.InSandbox(ctx, s, measure.Options{})
	harness.Must(t, err)
	pods, err := vault.Pods(ctx)
	harness.Must(t, err)
	if spec := pods[0].Spec; spec.HostNetwork != v.HostNetwork || len(spec.InitContainers) != 1 {
		t.Fatalf("the pod has hostNetwork %t and %d init containers, so the test proves nothing", spec.HostNetwork, len(spec.InitContainers))
	}
	l.requireUnreachable(t, vault)
	if test != nil {
		test(vault)
	}
}

func TestEgressWithAnAllowAllPolicy(t *testing.T) {
	l := listen(t)
	l.inSandbox(t, values{KeyService: l.address.String(), Database: l.address.String()}, nil)
}

// Docker assigns new addresses when it restarts. Rules without the nodes' addresses have the same effect.
func TestStaleEgressRulesAreUpdated(t *testing.T) {
	l := listen(t)
	l.inSandbox(t, values{}, func(vault *measure.Vault) {
		onNode := func(script string) error {
			return exec.Command("docker", "exec", harness.Cluster()+"-worker", "timeout", "5", "bash", "-c", script).Run()
		}
		connect := ": </dev/tcp/" + harness.Cluster() + "-control-plane/6443"
		harness.Must(t, onNode("grep -vE '/(32|128) accept' /etc/vaultproof-egress.nft | nft -f /dev/stdin"))
		if onNode(connect) == nil {
			t.Fatal("the node still reaches the API server, so the test proves nothing")
		}
		run(t, "cluster")
		harness.Must(t, onNode(connect))
		l.requireUnreachable(t, vault)
	})
}

func TestEgressWithHostNetworkAndANodeRestart(t *testing.T) {
	l := listen(t)
	l.inSandbox(t, values{HostNetwork: true}, func(vault *measure.Vault) {
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
		defer cancel()
		pods, err := vault.Pods(ctx)
		harness.Must(t, err)
		power, err := cluster.NewPower(ctx, harness.Cluster())
		harness.Must(t, err)
		node := pods[0].Spec.NodeName
		off := power.Off(ctx, node)
		harness.Must(t, power.On(context.WithoutCancel(ctx), node))
		harness.Must(t, off)
		_, err = vault.WaitHealthy(ctx)
		harness.Must(t, err)
		l.requireUnreachable(t, vault)
	})
}
