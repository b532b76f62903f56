package supervisor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	"golang.org/x/sys/unix"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// fake is a container whose Vault only records its signals.
type fake struct {
	container
	*WithT
	env     map[string]string
	ca      *issuer.CA
	signals []unix.Signal
	log     strings.Builder
	// connections are the pod's IPv4 sockets.
	connections []socket
}

func newFake(t *testing.T) *fake {
	f := &fake{WithT: NewWithT(t), env: map[string]string{
		"KUBERNETES_SERVICE_PORT": "8211", "VAULT_CLUSTER_ADDR": "https://vault-1:8201", "VAULT_K8S_POD_NAME": "vault-1",
	}}
	f.container = container{
		root: t.TempDir(), control: control.Dir(t.TempDir()), out: &f.log,
		getenv: func(name string) string { return f.env[name] },
		kill:   func(_ int, signal unix.Signal) error { f.signals = append(f.signals, signal); return nil },
		sockets: func(family uint8) ([]socket, error) {
			if family != unix.AF_INET {
				return nil, unix.ENOENT
			}
			return f.connections, nil
		},
	}
	config, err := deploy.FS.ReadFile("vault/base/vault.hcl")
	f.Expect(err).NotTo(HaveOccurred())
	f.write(configFile, string(config))
	f.write(dataDir+"/vault.db", "data")
	f.write(mountedConfig, string(config))
	f.write(extraConfig, "")
	f.ca = f.newCA()
	f.write(caFile, string(f.ca.PEM()))
	f.renew(f.ca, certificateFile, keyFile)
	f.Expect(f.prepare(t.Context())).To(Succeed())
	return f
}

func (f *fake) newCA() *issuer.CA {
	ca, err := issuer.NewCA("test", 24*time.Hour)
	f.Expect(err).NotTo(HaveOccurred())
	return ca
}

// renew issues a certificate, writes the given files of it, and returns its key.
func (f *fake) renew(ca *issuer.CA, files ...string) (key string) {
	pair, err := ca.Server("vault", []string{"127.0.0.1"}, 24*time.Hour)
	f.Expect(err).NotTo(HaveOccurred())
	for _, file := range files {
		f.write(file, string(map[string][]byte{certificateFile: pair.Cert, keyFile: pair.Key, caFile: pair.CA}[file]))
	}
	return string(pair.Key)
}

func (f *fake) write(file, content string) {
	f.Expect(os.MkdirAll(filepath.Dir(f.path(file)), 0o700)).To(Succeed())
	f.Expect(os.WriteFile(f.path(file), []byte(content), 0o700)).To(Succeed())
}

func (f *fake) update(change func(*control.State)) { f.Expect(f.control.Update(change)).To(Succeed()) }

func (f *fake) setRole(active bool) {
	_, err := f.control.SetRole(active)
	f.Expect(err).NotTo(HaveOccurred())
}
