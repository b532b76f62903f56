package renewal

import (
	"context"
	"log/slog"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/kube"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

const day = 24 * time.Hour

var (
	names = []string{"vault-active", "*.vault-internal", "127.0.0.1"}
	quiet = slog.New(slog.DiscardHandler)
)

type cluster map[string]*kube.Secret

func (c cluster) Secret(_ context.Context, name string) (kube.Secret, error) {
	if c[name] == nil {
		return kube.Secret{}, kube.ErrNotFound
	}
	return *c[name], nil
}

func (c cluster) SetData(_ context.Context, s kube.Secret, data map[string][]byte) error {
	maps.Copy(s.Data, data)
	return nil
}

func newCluster(g Gomega, rootLifetime time.Duration) cluster {
	root, err := issuer.NewCA("root", rootLifetime)
	g.Expect(err).NotTo(HaveOccurred())
	authority, err := root.Keypair()
	g.Expect(err).NotTo(HaveOccurred())
	server, err := root.Server("vault", names, 400*day)
	g.Expect(err).NotTo(HaveOccurred())
	secret := func(pair issuer.Keypair) *kube.Secret {
		return &kube.Secret{Data: map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key, "ca.crt": pair.CA}}
	}
	return cluster{serverSecret: secret(server), authoritySecret: secret(authority)}
}

func TestADailyJobKeepsTheCertificateValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := NewWithT(t)
		c := newCluster(g, 2000*day)
		ca, keys := keypair(*c[serverSecret]).CA, map[string]bool{}
		for range 1100 {
			time.Sleep(day)
			g.Expect(renew(t.Context(), c, quiet)).To(Succeed())
			server := keypair(*c[serverSecret])
			g.Expect(server.CA).To(Equal(ca))
			g.Expect(issuer.Verify(server, names, time.Now().Add(199*day))).To(Succeed())
			keys[string(server.Key)] = true
		}
		g.Expect(keys).To(HaveLen(6))
	})
}

func TestACertificateThatTheJobCannotRenewIsKept(t *testing.T) {
	for name, one := range map[string]struct {
		change func(Gomega, cluster)
		want   OmegaMatcher
	}{
		"cert-manager": {func(_ Gomega, c cluster) {
			c[serverSecret].Metadata.Annotations = map[string]string{"cert-manager.io/certificate-name": "vault-server"}
		}, Succeed()},
		"no CA": {func(_ Gomega, c cluster) { delete(c, authoritySecret) }, MatchError(kube.ErrNotFound)},
		"a CA that is only published": {func(g Gomega, c cluster) {
			c[authoritySecret] = newCluster(g, 2000*day)[authoritySecret]
			c[serverSecret].Data["ca.crt"] = append(c[serverSecret].Data["ca.crt"], c[authoritySecret].Data["ca.crt"]...)
		}, MatchError(issuer.ErrOtherCA)},
		"an expiring CA": {func(g Gomega, c cluster) { maps.Copy(c, newCluster(g, 350*day)) }, MatchError(ContainSubstring("only valid until"))},
		"no certificate": {func(_ Gomega, c cluster) { delete(c[serverSecret].Data, "tls.crt") }, MatchError(ContainSubstring("no certificate"))},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := NewWithT(t)
				c := newCluster(g, 2000*day)
				one.change(g, c)
				before := keypair(*c[serverSecret])
				time.Sleep(300 * day)
				g.Expect(renew(t.Context(), c, quiet)).To(one.want)
				g.Expect(keypair(*c[serverSecret])).To(Equal(before))
			})
		})
	}
}
