package stack

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// volume writes files as the kubelet does: one directory per version, and a symlink that is replaced atomically.
type volume struct {
	t    *testing.T
	dir  string
	next int
}

func (v *volume) write(files map[string][]byte) {
	v.t.Helper()
	v.next++
	name := fmt.Sprintf("..%d", v.next)
	testutil.Must(v.t, os.MkdirAll(filepath.Join(v.dir, name), 0o755))
	for file, content := range files {
		testutil.Must(v.t, os.WriteFile(filepath.Join(v.dir, name, file), content, 0o600))
		if v.next == 1 {
			testutil.Must(v.t, os.Symlink(filepath.Join("..data", file), filepath.Join(v.dir, file)))
		}
	}
	fresh := filepath.Join(v.dir, "..data_tmp")
	testutil.Must(v.t, os.Symlink(name, fresh))
	testutil.Must(v.t, os.Rename(fresh, filepath.Join(v.dir, "..data")))
}

// podVault runs the Vault container locally, with the command and configuration from the manifests.
type podVault struct {
	t *testing.T
	supervisortest.Container
	address string
	ca      *issuer.CA
	tls     *volume
	process *child.Process
}

// startPodVault applies change to the command, starts it, and kills it when the test ends.
func startPodVault(t *testing.T, change ...func(*exec.Cmd)) *podVault {
	t.Helper()
	container := supervisortest.New(t, map[string]string{"/bin/vault": testprogram.Vault(t)})
	dir := container.Path("/vault")
	ca, err := issuer.NewCA("test", day)
	if err != nil {
		t.Fatal(err)
	}
	p := &podVault{t: t, Container: container, ca: ca, tls: &volume{t: t, dir: filepath.Join(dir, "tls")}}
	p.rotate()
	p.address = testprogram.Address(t)
	objects := rendered(t)
	files := typed(t, objects, "ConfigMap", configMap, &corev1.ConfigMap{}).Data
	write(t, filepath.Join(dir, "config", "extra.hcl"), files["extra.hcl"])
	config := files["vault.hcl"]
	// Run a single node outside Kubernetes.
	config = regexp.MustCompile(`(?ms)^  retry_join \{.*?^  \}\n`).ReplaceAllString(config, "")
	config = strings.NewReplacer(`service_registration "kubernetes" {}`, "", "0.0.0.0:8200", p.address, "0.0.0.0:8201", testprogram.Address(t), "/vault/", dir+"/").Replace(config)
	if err := os.WriteFile(filepath.Join(dir, "config", "vault.hcl"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := p.Command(deploy.FS, "VAULT_RAFT_NODE_ID=vault-0", "VAULT_API_ADDR=https://"+p.address, "VAULT_CLUSTER_ADDR=https://"+testprogram.Address(t))
	// Use a separate process group, so that all processes can be killed together, as in a container.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	for _, c := range change {
		c(cmd)
	}
	log := p.Path("log")
	p.process, err = child.Start(cmd, log)
	if errors.Is(err, syscall.EPERM) && cmd.SysProcAttr.Cloneflags != 0 {
		t.Skipf("no namespaces on this machine: %v", err)
	}
	testutil.Must(t, err)
	t.Cleanup(func() {
		testutil.Must(t, p.process.Kill())
		if t.Failed() {
			t.Logf("container output:\n%s", child.Tail(log, 1<<20))
		}
	})
	return p
}

// asPID1 runs the command as PID 1 of a new PID namespace, as in a container, where unhandled signals are ignored.
func asPID1(c *exec.Cmd) {
	c.SysProcAttr.Cloneflags = syscall.CLONE_NEWPID
	if os.Getuid() != 0 {
		c.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		c.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getuid(), HostID: os.Getuid(), Size: 1}}
		c.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getgid(), HostID: os.Getgid(), Size: 1}}
	}
}

// audit returns the path of Vault's audit file.
func (p *podVault) audit() string {
	return filepath.Join(filepath.Dir(p.tls.dir), "audit", "audit.log")
}

// rotate replaces the certificate, as a renewed Secret does, and returns its serial number.
func (p *podVault) rotate() string {
	p.t.Helper()
	pair, err := p.ca.Server("vault", []string{"127.0.0.1", "localhost"}, time.Hour)
	if err != nil {
		p.t.Fatal(err)
	}
	leaf, err := issuer.Leaf(pair.Cert)
	if err != nil {
		p.t.Fatal(err)
	}
	p.tls.write(map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key, "ca.crt": pair.CA})
	return leaf.SerialNumber.String()
}

func (p *podVault) trust() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(p.ca.PEM())
	return &tls.Config{RootCAs: roots}
}

// served returns the serial number that a new connection sees, or "" if it cannot connect.
func (p *podVault) served(ctx context.Context) string {
	conn, err := (&tls.Dialer{Config: p.trust()}).DialContext(ctx, "tcp", p.address)
	if err != nil {
		return ""
	}
	defer conn.Close()
	return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String()
}

func (p *podVault) awaitServed(want string, within time.Duration) bool {
	ctx, cancel := context.WithTimeout(p.t.Context(), within)
	defer cancel()
	return testutil.Within(within, func() bool {
		if p.process.Exited() {
			p.t.Fatal("the container exited")
		}
		return p.served(ctx) == want
	})
}

// open initializes and unseals Vault, and returns a root token.
func (p *podVault) open() string {
	p.t.Helper()
	client, err := api.NewClient(&api.Config{Address: "https://" + p.address, HttpClient: &http.Client{Transport: &http.Transport{TLSClientConfig: p.trust()}}})
	if err != nil {
		p.t.Fatal(err)
	}
	keys, err := client.Sys().Init(&api.InitRequest{SecretShares: 1, SecretThreshold: 1})
	if err != nil {
		p.t.Fatal(err)
	}
	if _, err := client.Sys().Unseal(keys.KeysB64[0]); err != nil {
		p.t.Fatal(err)
	}
	client.SetToken(keys.RootToken)
	// SIGHUP also makes Vault reopen its audit file.
	audit := &api.EnableAuditOptions{Type: "file", Options: map[string]string{"file_path": p.audit()}}
	testutil.Retry(p.t, "an active Vault", func() error { return client.Sys().EnableAuditWithOptions("file", audit) })
	return keys.RootToken
}

func (p *podVault) awaitServedAny(within time.Duration) bool {
	ctx, cancel := context.WithTimeout(p.t.Context(), within)
	defer cancel()
	for p.served(ctx) == "" {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return false
		}
	}
	return true
}
