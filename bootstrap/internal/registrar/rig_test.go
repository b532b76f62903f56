package registrar_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/bootstrap/internal/fence"
	"github.com/vaultproof/vaultproof/bootstrap/internal/podtls"
	"github.com/vaultproof/vaultproof/bootstrap/internal/registrar"
	"github.com/vaultproof/vaultproof/bootstrap/internal/vault"
	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/bootstrap/status"
	"github.com/vaultproof/vaultproof/fixtures/realvault"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const (
	podName = "vault-0"
)

var must = testutil.Must

// rig is a real Vault with its registrar and fence, and an API server.
type rig struct {
	*realvault.Environment
	vault         *realvault.Vault
	registrarPort int
	api           *apiServer
	mounted       string // folder that Vault's container has in place of a service account
	client        *api.Client
	memory        *registrar.Memory
	stop          func()
	log           testutil.Buffer // of the sidecar
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{Environment: realvault.New(t), registrarPort: testprogram.Port(t)}
	r.api = newAPIServer(t, r.Path("kube"), r.activations)
	r.mounted = r.access().Dir
	must(t, os.Mkdir(r.mounted, 0o700))
	r.vault = r.Server(podName)
	r.vault.Configure(`service_registration "kubernetes" {}`)
	r.client = r.vault.Client("")
	t.Cleanup(func() {
		r.vault.Kill()
		r.stopSidecar()
		if t.Failed() {
			t.Logf("sidecar:\n%s", r.log.String())
		}
	})
	return r
}

// access is the same for every run of the sidecar.
func (r *rig) access() registrar.Access {
	return registrar.Access{Dir: r.Path("access"), Pair: r.Path("registrar.pem")}
}

// inContainer puts the CA and the token at registration's fixed path, in a private mount namespace. Exit code 77 means
// that this machine does not permit the mount.
const inContainer = `set -e
mount -t tmpfs none /var/run || exit 77
at=/var/run/secrets/kubernetes.io/serviceaccount
mkdir -p $at && cp "$1/ca.crt" "$1/token" $at
exec "$2" server -config="$3"`

// startVault runs Vault as its container would.
func (r *rig) startVault() {
	r.T.Helper()
	c := exec.Command("/bin/sh", "-c", inContainer, "sh", r.mounted, r.vault.Binary, r.vault.Config())
	c.Env = append(os.Environ(), "KUBERNETES_SERVICE_HOST=127.0.0.1", fmt.Sprintf("KUBERNETES_SERVICE_PORT=%d", r.registrarPort),
		"VAULT_K8S_NAMESPACE=vault", "VAULT_K8S_POD_NAME="+podName)
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS}
	if os.Getuid() != 0 {
		c.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		c.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		c.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	if err := r.vault.Run(c); err != nil {
		r.T.Skipf("no mount namespace on this machine, so Vault's registration finds no files: %v", err)
	}
	process := r.vault.Process()
	if testutil.Within(200*time.Millisecond, process.Exited) && process.State().ExitCode() == 77 {
		r.T.Skip("no mounting in a namespace on this machine, so Vault's registration finds no files")
	}
}

// stopVault stops Vault as the kubelet does, and returns how long that took.
func (r *rig) stopVault() time.Duration {
	r.T.Helper()
	began := time.Now()
	select {
	case <-r.vault.Terminate():
	case <-time.After(settles):
		r.T.Fatalf("Vault did not end within %s", settles)
	}
	return time.Since(began)
}

// startSidecar starts the registrar and the fence.
func (r *rig) startSidecar() {
	r.T.Helper()
	log := slog.New(slog.NewTextHandler(&r.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	own, err := vault.New(r.vault.URL(), r.Path("ca.crt"), "localhost")
	must(r.T, err)
	client, err := kube.New(r.api.config())
	must(r.T, err)
	r.memory = registrar.NewMemory()
	s := &registrar.Server{Namespace: client.Namespace(), Pod: podName, Memory: r.memory, Log: log}
	f, err := fence.New(fence.Options{Pod: podName, Pods: []string{podName}, Kube: client, Self: own, Registration: r.memory,
		Board: status.NewBoard(podName), Log: log})
	must(r.T, err)
	ctx, cancel := context.WithCancel(context.WithoutCancel(r.T.Context()))
	var wg sync.WaitGroup
	wg.Go(func() { f.Run(ctx) })
	must(r.T, r.access().Prepare())
	wg.Go(func() {
		if err := (podtls.Server{Address: fmt.Sprintf("127.0.0.1:%d", r.registrarPort), CertFile: r.access().Pair,
			KeyFile: r.access().Pair, What: "Vault's service registration", Flag: "-registrar-listen", Log: log}).Serve(ctx, s); err != nil {
			r.T.Error(err)
		}
	})
	r.stop = func() { cancel(); wg.Wait(); r.stop = nil }
}

func (r *rig) stopSidecar() {
	if r.stop != nil {
		r.stop()
	}
}

// requestContext bounds one request, because a starting Vault accepts connections without responding.
func (r *rig) requestContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(r.T.Context()), time.Second)
}

func (r *rig) answers() bool {
	ctx, cancel := r.requestContext()
	defer cancel()
	_, err := r.client.Sys().SealStatusWithContext(ctx)
	return err == nil
}

func (r *rig) active() bool {
	ctx, cancel := r.requestContext()
	defer cancel()
	l, err := r.client.Sys().LeaderWithContext(ctx)
	return err == nil && l.IsSelf
}

// activations counts how often Vault has completed the setup that precedes serving. Unlike polling,
// the log orders that event exactly: Vault writes the line before it responds as the active node.
func (r *rig) activations() int {
	log, _ := os.ReadFile(r.Path(podName + ".log")) // missing until Vault starts
	return bytes.Count(log, []byte("post-unseal setup complete"))
}

func (r *rig) await(what string, within time.Duration, ok func() bool) {
	r.T.Helper()
	if !testutil.Within(within, ok) {
		r.T.Fatalf("not within %s: %s; labels %v, announced %+v", within, what, r.api.labels(), r.memory.Said())
	}
}
