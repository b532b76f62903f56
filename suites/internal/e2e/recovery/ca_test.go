//go:build e2e

package recovery

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/gomega"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
	"github.com/vaultproof/vaultproof/suites/internal/measure"
)

// Each deployment is interrupted after its first change of a certificate, and then repeated.
func TestReplaceTheCA(t *testing.T) {
	s := newSite(t)
	steps := commands(t, "deploy/README.md", "Replace the CA")
	s.Expect(steps).To(HaveExactElements(
		HavePrefix("kubectl "), HavePrefix("vaultproof deploy "), HavePrefix("kubectl "), HavePrefix("vaultproof deploy ")))
	containers, oldCA := s.containers(), s.vault.CA

	s.underLoad(func() {
		s.run(steps[0])
		s.deployWithInterruption(func(ctx context.Context) bool {
			published, err := s.vault.Client.CoreV1().ConfigMaps(stack.DefaultNamespace).Get(ctx, "vault-ca", metav1.GetOptions{})
			return err == nil && published.Data["ca.crt"] != string(oldCA)
		})
		s.find()
		s.awaitSync()
		s.Expect(s.handshakes(oldCA)).To(HaveEach(Succeed()), "a client that has not loaded the new CA")
	})
	s.underLoad(func() {
		s.run(steps[2])
		s.deployWithInterruption(func(ctx context.Context) bool {
			_, err := s.vault.Client.CoreV1().Secrets(stack.DefaultNamespace).Get(ctx, "vault-server-tls", metav1.GetOptions{})
			return err == nil
		})
		s.find()
		s.Expect(s.handshakes(oldCA)).To(HaveEach(MatchError(ContainSubstring("unknown authority"))))
		s.Expect(s.handshakes(s.vault.CA)).To(HaveEach(Succeed()))
		s.Expect(string(s.vault.CA)).NotTo(ContainSubstring(string(oldCA)))
		s.Expect(s.keypair("vault-server-tls").CA).To(Equal(s.vault.CA))
	})
	s.Expect(s.containers()).To(Equal(containers))

	active := s.active()
	standby := pods[slices.IndexFunc(pods, func(pod string) bool { return pod != active })]
	s.run("kubectl delete pvc -n vault --wait=false data-"+standby, "kubectl delete pod -n vault "+standby)
	s.requireThreeVoters()
}

// underLoad requires that no request fails. The clients keep the CA that find last read.
func (s *site) underLoad(do func()) {
	load, err := measure.StartLoad(s.t.Context(), s.t, s.vault.WithoutChecks())
	harness.Must(s.t, err)
	do()
	result, err := load.Stop(s.t.Context())
	harness.Must(s.t, err)
	s.t.Log("RESULT", result)
	s.Expect(result.Acknowledged).To(BeNumerically(">", 0))
	s.Expect(result.Operations.Errors).To(BeEmpty())
	s.Expect(result.Lost).To(BeEmpty())
}

// deployWithInterruption does not use the program, whose command up waits for the end of a load.
func (s *site) deployWithInterruption(changed func(context.Context) bool) {
	env := kindenv.Environment(s.t)
	ctx, interrupt := context.WithCancel(s.t.Context())
	defer interrupt()
	go func() {
		for ctx.Err() == nil && !changed(ctx) {
			time.Sleep(10 * time.Millisecond)
		}
		interrupt()
	}()
	s.Expect(env.Up(ctx)).To(MatchError(ContainSubstring(context.Canceled.Error())))
	harness.Must(s.t, env.Up(s.t.Context()))
}

// awaitSync shortens the two minutes of the page.
func (s *site) awaitSync() {
	want := s.run(`kubectl get secret -n vault vault-server-tls -o 'jsonpath={.data.tls\.crt}' | base64 -d`)
	for _, pod := range pods {
		s.Eventually(func() bool {
			if s.run("kubectl exec -n vault "+pod+" -c vault -- cat /vault/tls/tls.crt") == want {
				return true
			}
			harness.Must(s.t, stack.HastenCertificate(s.t.Context(), s.vault.Target))
			return false
		}, timeout, 2*time.Second).Should(BeTrue(), pod)
	}
}

// handshakes opens a new connection to each pod, whereas the load reuses its connections.
func (s *site) handshakes(ca []byte) (results []error) {
	for _, pod := range pods {
		_, err := s.handshake(pod, ca)
		results = append(results, err)
	}
	return results
}

// handshake returns the certificate that a pod serves.
func (s *site) handshake(pod string, ca []byte) (*x509.Certificate, error) {
	roots := x509.NewCertPool()
	s.Expect(roots.AppendCertsFromPEM(ca)).To(BeTrue())
	conn, err := s.vault.DialPod(s.t.Context(), pod, s.vault.Port())
	harness.Must(s.t, err)
	client := tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: s.vault.ServerName})
	defer client.Close()
	if err := client.HandshakeContext(s.t.Context()); err != nil {
		return nil, err
	}
	return client.ConnectionState().PeerCertificates[0], nil
}
