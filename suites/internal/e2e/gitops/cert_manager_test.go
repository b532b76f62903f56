//go:build e2e

package gitops

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

func TestCertManagerInstalledBeforeTheStack(t *testing.T) {
	prepareCertManager(t)()
	settings := newSettings(t)
	deploy(t, settings)
	expectIssuedByCertManager(t, publishedCA(t))
	NewWithT(t).Expect(deploy(t, settings)).To(ContainSubstring("objects are up to date"))
}

// The clients keep the CA that they got before cert-manager was installed.
func TestCertManagerTakesOverAndRenewsUnderLoad(t *testing.T) {
	g := NewWithT(t)
	install := prepareCertManager(t)
	settings := newSettings(t)
	deploy(t, settings)
	ca, pods := publishedCA(t), containers(t)
	vault, err := measure.Find(t.Context(), harness.Config(t), measure.Options{
		Namespace: namespace, Artifacts: harness.Reports(t, t.Name()),
	})
	harness.Must(t, err)
	load, err := measure.StartLoad(t.Context(), t, vault.WithoutChecks())
	harness.Must(t, err)

	install()
	deploy(t, settings)
	awaitServed(t, vault.Target, expectIssuedByCertManager(t, ca))
	_, err = stack.RenewCertificate(t.Context(), vault.Target)
	harness.Must(t, err)
	awaitServed(t, vault.Target, expectIssuedByCertManager(t, ca))
	g.Expect(kubectl(t, "get", "certificate", "vault-server", "-o", "jsonpath={.status.revision}")).To(Equal("2"))
	g.Expect(deploy(t, settings)).To(ContainSubstring("objects are up to date"))

	result, err := load.Stop(t.Context())
	harness.Must(t, err)
	t.Log(result)
	g.Expect(result.Acknowledged).To(BeNumerically(">", 0))
	g.Expect(result.Operations.Errors).To(BeEmpty())
	g.Expect(result.Lost).To(BeEmpty())
	g.Expect(publishedCA(t)).To(Equal(ca))
	g.Expect(containers(t)).To(Equal(pods))
}

func deploy(t *testing.T, settings string) string {
	t.Helper()
	return harness.Command(t, "deploy", "--kubeconfig", harness.Kubeconfig(), "--config", settings).MustSucceed().Stdout()
}

func publishedCA(t *testing.T) string {
	t.Helper()
	return kubectl(t, "get", "configmap", "vault-ca", "-o", `jsonpath={.data.ca\.crt}`)
}

func containers(t *testing.T) string {
	t.Helper()
	return kubectl(t, "get", "pods", "-l", "component=server", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}")
}

// expectIssuedByCertManager returns the server certificate, which must verify with ca.
func expectIssuedByCertManager(t *testing.T, ca string) *x509.Certificate {
	t.Helper()
	secret, err := harness.Client(t).CoreV1().Secrets(namespace).Get(t.Context(), "vault-server-tls", metav1.GetOptions{})
	harness.Must(t, err)
	NewWithT(t).Expect(secret.Annotations).To(HaveKeyWithValue("cert-manager.io/issuer-name", "vault-ca"))
	pair := issuer.Keypair{Cert: secret.Data["tls.crt"], Key: secret.Data["tls.key"], CA: []byte(ca)}
	harness.Must(t, issuer.Verify(pair, []string{"vault-active." + namespace + ".svc"}, time.Now()))
	leaf, err := issuer.Leaf(pair.Cert)
	harness.Must(t, err)
	return leaf
}

// awaitServed waits until each pod presents the certificate.
func awaitServed(t *testing.T, vault *target.Target, want *x509.Certificate) {
	t.Helper()
	config, err := vault.TLS()
	harness.Must(t, err)
	NewWithT(t).Eventually(t.Context(), func(g Gomega, ctx context.Context) {
		g.Expect(stack.HastenCertificate(ctx, vault)).To(Succeed())
		for _, pod := range []string{"vault-0", "vault-1", "vault-2"} {
			conn, err := vault.DialPod(ctx, pod, vault.Port())
			g.Expect(err).NotTo(HaveOccurred())
			client := tls.Client(conn, config)
			err = client.HandshakeContext(ctx)
			_ = client.Close()
			g.Expect(err).NotTo(HaveOccurred())
			g.Expect(client.ConnectionState().PeerCertificates[0].SerialNumber).To(Equal(want.SerialNumber), pod)
		}
	}, "2m", "3s").Should(Succeed())
}
