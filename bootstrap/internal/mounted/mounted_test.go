package mounted_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/mounted"
	"github.com/vaultproof/vaultproof/bootstrap/internal/podtls"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

// pod has one valid file of each kind.
type pod struct {
	*WithT
	t       *testing.T
	ca      *issuer.CA
	volume  string
	copies  mounted.Dir
	content map[string]string
}

func newPod(t *testing.T) *pod {
	p := &pod{WithT: NewWithT(t), t: t, ca: newCA(t), volume: t.TempDir(), copies: mounted.Dir(filepath.Join(t.TempDir(), "copies"))}
	pair := issue(t, p.ca, "localhost")
	p.content = map[string]string{
		"tls.crt": string(pair.Cert), "tls.key": string(pair.Key), "ca.crt": string(pair.CA), "other.crt": string(pair.CA),
		"token": "e30.e30.c2ln", "namespace": "vault", "admin.hcl": `path "a" { capabilities = ["read"] }`,
	}
	for name, content := range p.content {
		p.write(name, content)
	}
	return p
}

func newCA(t *testing.T) *issuer.CA {
	ca, err := issuer.NewCA("test", time.Hour)
	testutil.Must(t, err)
	return ca
}

func issue(t *testing.T, ca *issuer.CA, name string) issuer.Keypair {
	pair, err := ca.Server("vault", []string{name}, time.Hour)
	testutil.Must(t, err)
	return pair
}

func (p *pod) path(name string) string    { return filepath.Join(p.volume, name) }
func (p *pod) write(name, content string) { testutil.WriteFile(p.t, p.path(name), content) }

func (p *pod) copyOf(name string) ([]byte, error) { return os.ReadFile(p.copies.Copy(p.path(name))) }

// sync uses a new Keeper, as the process after a re-exec does.
func (p *pod) sync() error {
	keeper := mounted.Keeper{Dir: p.copies, Inputs: []mounted.Input{
		mounted.Certificate(p.path("tls.crt"), p.path("tls.key"), p.path("ca.crt"), "localhost"), mounted.CA(p.path("other.crt")),
		mounted.Token(p.path("token")), mounted.Namespace(p.path("namespace")), mounted.Policy(p.path("admin.hcl")),
	}}
	return keeper.Sync()
}

func TestABadFileReplacesNoCopy(t *testing.T) {
	p := newPod(t)
	p.Expect(p.sync()).To(Succeed())
	for name, good := range p.content {
		for _, bad := range []string{"", "damaged", "\x00\xff {", good[:len(good)/2]} {
			p.write(name, bad)
			p.Expect(p.sync()).To(MatchError(ContainSubstring(p.path(name))), "%s is %q", name, bad)
			p.Expect(p.copyOf(name)).To(BeEquivalentTo(good))
		}
		p.Expect(os.Remove(p.path(name))).To(Succeed())
		p.Expect(p.sync()).To(MatchError(os.ErrNotExist), name)
		p.Expect(p.copyOf(name)).To(BeEquivalentTo(good))
		p.write(name, good)
		p.Expect(p.sync()).To(Succeed())
	}
}

func TestTheKeyCompletesThePair(t *testing.T) {
	p := newPod(t)
	p.Expect(p.sync()).To(Succeed())
	next := issue(t, p.ca, "localhost")
	p.write("tls.crt", string(next.Cert))
	p.Expect(p.sync()).To(MatchError(ContainSubstring("does not match")))
	p.Expect(p.copyOf("tls.crt")).To(BeEquivalentTo(p.content["tls.crt"]))
	p.write("tls.key", string(next.Key))
	p.Expect(p.sync()).To(Succeed())
	p.Expect(p.copyOf("tls.crt")).To(Equal(next.Cert))
}

func TestAnOptionalFileStaysAbsentUntilItIsValid(t *testing.T) {
	p := newPod(t)
	p.Expect(os.Remove(p.path("other.crt"))).To(Succeed())
	p.Expect(p.sync()).To(Succeed())
	p.write("other.crt", "")
	p.Expect(p.sync()).NotTo(Succeed())
	p.Expect(p.copyOf("other.crt")).Error().To(MatchError(os.ErrNotExist))
}

// connect makes a request, with the copy of the CA, to a server that has loaded pair.
func (p *pod) connect(pair issuer.Keypair) error {
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	p.Expect(err).NotTo(HaveOccurred())
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.StartTLS()
	defer server.Close()
	bundle, err := p.copyOf("ca.crt")
	p.Expect(err).NotTo(HaveOccurred())
	config, err := podtls.Trust(bundle, "localhost")
	p.Expect(err).NotTo(HaveOccurred())
	conn, err := tls.Dial("tcp", server.Listener.Addr().String(), config)
	if err != nil {
		return err
	}
	return conn.Close()
}

func TestAPairThatVaultLoadsIsTrustedUnlessThePodStartedWithIt(t *testing.T) {
	for name, wrong := range map[string]func(*pod) issuer.Keypair{
		"another CA":   func(*pod) issuer.Keypair { return issue(t, newCA(t), "localhost") },
		"another name": func(p *pod) issuer.Keypair { return issue(t, p.ca, "vault.example.com") },
	} {
		t.Run(name, func(t *testing.T) {
			for _, running := range []bool{true, false} {
				p := newPod(t)
				if running {
					p.Expect(p.sync()).To(Succeed())
				}
				pair := wrong(p)
				p.write("tls.crt", string(pair.Cert))
				p.write("tls.key", string(pair.Key))
				p.Expect(p.sync()).NotTo(Succeed())
				p.Expect(p.sync()).NotTo(Succeed())
				p.Expect(p.connect(pair) == nil).To(Equal(running), "a rollout must stop at the first pod")
				p.Expect(p.connect(issue(t, p.ca, "localhost"))).To(Succeed())
				p.Expect(p.connect(wrong(p))).NotTo(Succeed(), "a certificate that was never mounted")
			}
		})
	}
}
