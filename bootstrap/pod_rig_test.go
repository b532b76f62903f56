package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/fence"
	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount"

// podNames are the names in the certificate. Each pod has its own loopback address, because all sidecars use one port.
var podNames = []string{"localhost", "127.0.0.1", "127.0.0.2", "127.0.0.3"}

// podRig has three pods as the StatefulSet runs them: each sidecar is a process that re-executes, and each Vault
// registers with its sidecar.
type podRig struct {
	*rig
	api      *kubeAPI
	ca       *issuer.CA
	binary   string
	sidecars map[*pod]*exec.Cmd
	token    string // a root token
}

// TestPods reuses one cluster, because it takes half a minute to start.
func TestPods(t *testing.T) {
	r := startPods(t)
	t.Run("bad mounted files", func(t *testing.T) { survivesBadFiles(t, r) })
	t.Run("handover", func(t *testing.T) { handsOver(t, r) })
	t.Run("a sidecar is down", func(t *testing.T) { leadsOnlyWithASidecar(t, r) })
}

func startPods(t *testing.T) *podRig {
	r := &podRig{rig: newRig(t, 3), api: newKubeAPI(t), sidecars: map[*pod]*exec.Cmd{}}
	err := withOwnRun(exec.Command("true"), r.Dir).Run()
	if err != nil {
		t.Skipf("Vault's service registration needs a mount namespace for its files: %v", err)
	}
	r.binary = testprogram.Build(t, ".")
	r.ca, err = issuer.NewCA("pods", time.Hour)
	must(t, err)
	r.Roots.AppendCertsFromPEM(r.ca.PEM())
	pair := r.issue(r.ca, podNames...)
	for name, content := range map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key, "ca.crt": pair.CA, "published.crt": pair.CA} {
		r.File(name, content)
	}
	r.writePolicies()
	for i, p := range r.pods {
		p.Listen, p.statusPort = strings.Replace(p.Listen, "127.0.0.1", podNames[i+1], 1), r.pods[0].statusPort
	}
	for _, p := range r.pods {
		r.configure(t, p)
		r.startSidecar(p)
		r.startVault(p)
	}
	r.awaitHealthy(t)
	r.token = r.secret(r.Ring.Root())
	must(t, r.active().admin().Sys().Mount("kv", &api.MountInput{Type: "kv"}))
	return r
}

func (r *podRig) issue(ca *issuer.CA, names ...string) issuer.Keypair {
	pair, err := ca.Server("vault", names, time.Hour)
	must(r.T, err)
	return pair
}

func (r *podRig) configure(t *testing.T, p *pod) {
	first, second := p.others()[0], p.others()[1]
	p.Configure(`service_registration "kubernetes" {}`, first.Vault, second.Vault)
	access, hosts, port := p.container.Path(serviceAccount), p.container.Path("/etc/hosts"), testprogram.Port(t)
	must(t, os.Remove(access))
	must(t, os.Mkdir(access, 0o700))
	must(t, os.Mkdir(filepath.Dir(hosts), 0o700))
	testutil.WriteFile(t, hosts, "127.0.0.1 localhost\n")
	must(t, os.Symlink("/proc", p.container.Path("/proc")))
	p.env = []string{
		"KUBERNETES_SERVICE_HOST=127.0.0.1", fmt.Sprint("KUBERNETES_SERVICE_PORT=", port), "VAULT_K8S_NAMESPACE=vault",
		"VAULT_K8S_POD_NAME=" + p.Name, "VAULT_CLUSTER_ADDR=https://" + p.ClusterAddr, "VAULT_ADDR=" + p.URL(),
		"VAULT_CACERT=" + r.Path("ca.crt"), "TMPDIR=" + filepath.Join(p.Data(), "tmp"),
	}
	p.extra = []string{
		"-peers", first.URL() + "," + second.URL(), "-kube-token-file", r.api.token, "-hosts-file", hosts,
		"-registrar-listen", fmt.Sprint("127.0.0.1:", port), "-registrar-access", access,
		"-registrar-pair", filepath.Join(access, "registrar.pem"), "-published-ca", r.Path("published.crt"),
		"-policy-dir", r.Dir, "-shed-after", "500ms", "-log-level", "info",
	}
}

// withOwnRun runs a command in a private mount namespace, in which access is the service account's directory.
func withOwnRun(command *exec.Cmd, access string) *exec.Cmd {
	const script = `mount -t tmpfs none /var/run; mkdir -p "${1%/*}"; ln -s "$2" "$1"; shift 2; exec "$@"`
	wrapped := exec.Command("/bin/sh", append([]string{"-ec", script, "sh", serviceAccount, access}, command.Args...)...)
	wrapped.Env, wrapped.SysProcAttr = command.Env, &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if os.Getuid() != 0 {
		wrapped.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
		wrapped.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		wrapped.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	return wrapped
}

func (r *podRig) startVault(p *pod) {
	must(r.T, p.Run(withOwnRun(p.container.Command(deploy.FS, p.env...), p.container.Path(serviceAccount))))
}

func (r *podRig) startSidecar(p *pod) {
	command := p.process(r.T.Context(), r.binary, "-keep-root-token")
	command.Env = os.Environ() // with the address of the fake API server
	must(r.T, command.Start())
	r.sidecars[p] = command
	p.stop = func() error {
		p.stop = nil
		_ = command.Process.Kill() // the test's context may have ended
		_ = command.Wait()         // reports the signal
		return nil
	}
}

func (r *podRig) awaitHealthy(t *testing.T) {
	t.Helper()
	g := NewWithT(t)
	for _, p := range r.pods {
		g.Eventually(p.readyz, 2*settle, "200ms").Should(Equal(http.StatusOK), p.Name)
	}
	r.active().await("provisioned", settle, provisioned)
	g.Eventually(r.voters, settle, "500ms").Should(HaveLen(len(r.pods)))
}

// serves reports whether the Service of the active pod would route to p, and a write there succeeds.
func (r *podRig) serves(p *pod) bool {
	if r.api.label(p.Name, fence.Label) != "true" || !p.Active() {
		return false
	}
	code, _ := p.readyz() // 0 after an error
	return code == http.StatusOK && r.write(p) == nil
}

func (r *podRig) write(p *pod) error {
	client := p.Client(r.token)
	defer client.CloneConfig().HttpClient.CloseIdleConnections()
	_, err := client.Logical().Write("kv/key", map[string]any{"at": time.Now()})
	return err
}

// writeThrough writes through one pod, with a new connection each time, until failures is called.
func (r *podRig) writeThrough(t *testing.T, p *pod) (failures func() []error) {
	var failed []error
	var writer sync.WaitGroup
	stop := make(chan struct{})
	writer.Go(func() {
		for {
			err := r.write(p)
			if err != nil {
				failed = append(failed, err)
			}
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	failures = sync.OnceValue(func() []error {
		close(stop)
		writer.Wait()
		return failed
	})
	t.Cleanup(func() { failures() })
	return failures
}
