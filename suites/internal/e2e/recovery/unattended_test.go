//go:build e2e

package recovery

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

// Half of shortLifetime covers the job's interval of a minute, and the 90 s that a kubelet can take to update a volume.
const shortLifetime = 6 * time.Minute

func TestCertificateRenewsItself(t *testing.T) {
	s := newSite(t)
	const mayRead = "kubectl auth can-i -n vault get secret/vault-ca-key --as system:serviceaccount:vault:vault || true"
	s.Expect(s.run(mayRead)).To(HavePrefix("no"))
	containers, ca := s.containers(), s.keypair("vault-ca-key")

	defer func() { // a deployment restores the lifetime and the schedule
		harness.Must(t, kindenv.Environment(t).Up(t.Context()))
		s.awaitSync()
	}()
	first := s.shortenCertificate()
	s.awaitSync()

	s.underLoad(func() {
		s.run(`kubectl patch cronjob -n vault vault-certificate-renewal -p '{"spec":{"schedule":"* * * * *"}}'`)
		served := map[string]map[string]bool{} // the serial numbers of the renewed certificates, by pod
		for _, pod := range pods {
			served[pod] = map[string]bool{}
		}
		s.Eventually(func() map[string]map[string]bool {
			for _, pod := range pods {
				leaf, err := s.handshake(pod, ca.Cert)
				harness.Must(t, err)
				if leaf.NotAfter.After(first.NotAfter) {
					s.Expect(time.Until(leaf.NotAfter)).To(BeNumerically("<=", shortLifetime))
					served[pod][leaf.SerialNumber.String()] = true
				}
			}
			return served
		}, shortLifetime+time.Minute, time.Second).Should(HaveEach(HaveLen(2)))
	})
	s.Expect(s.containers()).To(Equal(containers))
	s.Expect(s.keypair("vault-ca-key")).To(Equal(ca))
	s.Expect(s.keypair("vault-server-tls").CA).To(Equal(ca.Cert))
}

// shortenCertificate replaces the server certificate with one that has half of shortLifetime left.
func (s *site) shortenCertificate() *x509.Certificate {
	authority := s.keypair("vault-ca-key")
	root, err := tls.X509KeyPair(authority.Cert, authority.Key)
	harness.Must(s.t, err)
	secrets := s.vault.Client.CoreV1().Secrets(stack.DefaultNamespace)
	secret, err := secrets.Get(s.t.Context(), "vault-server-tls", metav1.GetOptions{})
	harness.Must(s.t, err)
	leaf, err := issuer.Leaf(secret.Data["tls.crt"])
	harness.Must(s.t, err)

	const skew = 5 * time.Minute // by which the issuer backdates a certificate
	leaf.SerialNumber, leaf.NotAfter = nil, time.Now().Add(shortLifetime/2)
	leaf.NotBefore = leaf.NotAfter.Add(-shortLifetime - skew)
	der, err := x509.CreateCertificate(rand.Reader, leaf, root.Leaf, leaf.PublicKey, root.PrivateKey)
	harness.Must(s.t, err)
	secret.Data["tls.crt"] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	_, err = secrets.Update(s.t.Context(), secret, metav1.UpdateOptions{FieldManager: kube.FieldManager})
	harness.Must(s.t, err)
	return leaf
}

func (s *site) keypair(name string) issuer.Keypair {
	secret, err := s.vault.Client.CoreV1().Secrets(stack.DefaultNamespace).Get(s.t.Context(), name, metav1.GetOptions{})
	harness.Must(s.t, err)
	return issuer.Keypair{Cert: secret.Data["tls.crt"], Key: secret.Data["tls.key"], CA: secret.Data["ca.crt"]}
}

func TestAuditRecordsSurviveTheirPod(t *testing.T) {
	s := newSite(t)
	active, path := s.active(), fmt.Sprint("cubbyhole/survivor-", time.Now().UnixNano())
	exec := "kubectl exec -n vault " + active + " -c vault -- "
	s.run(exec + "vault read " + path + " || true") // Vault also records a request that it denies
	s.run("kubectl delete pod -n vault " + active)
	s.requireThreeVoters()
	s.run(exec + "sh -c 'grep -q " + path + " /vault/audit/audit.log*'")
}
