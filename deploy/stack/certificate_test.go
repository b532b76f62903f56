package stack

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	ktesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// now returns the plan for namespace vault at the current time.
func now() plan { return plan{namespace: "vault", host: DefaultHost, now: time.Now()} }

// deployed returns the certificates of an earlier deployment, with the given remaining validity.
func deployed(t *testing.T, leafLeft, rootLeft time.Duration) certificates {
	t.Helper()
	ca, err := issuer.NewCA("vaultproof vault", rootLeft)
	if err != nil {
		t.Fatal(err)
	}
	server, err := ca.Server("vault", serverNames("vault", DefaultHost), leafLeft)
	if err != nil {
		t.Fatal(err)
	}
	authority, err := ca.Keypair()
	if err != nil {
		t.Fatal(err)
	}
	return certificates{server: server, trust: server.CA, authority: authority}
}

func redeploy(t *testing.T, p plan, server, authority issuer.Keypair) certificates {
	t.Helper()
	c, err := p.certificates(server, authority)
	if err != nil {
		t.Fatal(err)
	}
	if err := issuer.Verify(c.server, serverNames(p.namespace, p.host), p.now); err != nil {
		t.Errorf("the server certificate is invalid: %v", err)
	}
	if !bytes.Equal(c.trust, c.server.CA) {
		t.Error("clients trust other roots than the pods")
	}
	if _, err := issuer.LoadCA(c.authority); err != nil {
		t.Errorf("the root cannot sign: %v", err)
	}
	return c
}

// verifies reports whether a client that trusts the roots accepts the server.
func verifies(server issuer.Keypair, trust []byte, at time.Time) bool {
	server.CA = trust
	return issuer.Verify(server, serverNames("vault", DefaultHost), at) == nil
}

func TestValidCertificatesAreKept(t *testing.T) {
	p, first := now(), deployed(t, leafLifetime, rootLifetime)
	if c := redeploy(t, p, first.server, first.authority); !bytes.Equal(c.server.Cert, first.server.Cert) || !bytes.Equal(c.authority.Cert, first.authority.Cert) || !bytes.Equal(c.trust, first.trust) {
		t.Error("a valid certificate was replaced")
	}
}

// A deployment renews the certificate if the job has not.
func TestACertificateIsRenewedInTime(t *testing.T) {
	for left, kept := range map[time.Duration]bool{89 * day: false, 91 * day: true} {
		first := deployed(t, left, rootLifetime)
		if c := redeploy(t, now(), first.server, first.authority); bytes.Equal(c.server.Cert, first.server.Cert) != kept {
			t.Errorf("a certificate with %s left is kept: %t", left, !kept)
		}
	}
	leaf, err := issuer.Leaf(redeploy(t, now(), issuer.Keypair{}, issuer.Keypair{}).server.Cert)
	if err != nil {
		t.Fatal(err)
	}
	if lifetime := time.Until(leaf.NotAfter).Round(day); lifetime != 397*day {
		t.Errorf("a new certificate is valid for %s", lifetime)
	}
}

func TestRenewalUsesTheTrustedRoot(t *testing.T) {
	p, first := now(), deployed(t, reuseFor-time.Hour, rootLifetime)
	c := redeploy(t, p, first.server, first.authority)
	if bytes.Equal(c.server.Cert, first.server.Cert) {
		t.Fatal("a certificate that is due was kept")
	}
	if !verifies(c.server, first.trust, p.now) || !verifies(first.server, c.trust, p.now) {
		t.Error("the old and new certificates are not trusted on both sides of the renewal")
	}
}

func TestANewRootIsAnnouncedFirst(t *testing.T) {
	p, first := now(), deployed(t, reuseFor-time.Hour, rootLifetime)
	announced := redeploy(t, p, first.server, issuer.Keypair{}) // the key of the root is lost
	if !verifies(announced.server, first.trust, p.now) {
		t.Fatal("a client without the new root is locked out immediately")
	}
	replaced := redeploy(t, p, announced.server, announced.authority)
	if verifies(replaced.server, first.trust, p.now) {
		t.Error("the new root was never used")
	}
	if !verifies(replaced.server, announced.trust, p.now) || !verifies(first.server, replaced.trust, p.now) {
		t.Error("a client with the announced root is locked out")
	}
	if third := redeploy(t, p, replaced.server, replaced.authority); !bytes.Equal(third.server.Cert, replaced.server.Cert) {
		t.Error("the certificate is replaced on every deployment")
	}
}

// This follows "Replace the CA" in deploy/README.md.
func TestDeletingTheSecretsReplacesTheRoot(t *testing.T) {
	first := deployed(t, leafLifetime, rootLifetime)
	deploy := func(objects ...runtime.Object) certificates {
		c, err := ownCertificates(t.Context(), client("", objects...), testOptions())
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	published := func(c certificates) runtime.Object {
		return &corev1.ConfigMap{
			Name: caConfigMap, Namespace: "vault", Data: map[string]string{"ca.crt": string(c.trust)},
		}
	}
	announced := deploy(published(first), stored(tlsSecret, first.server))
	replaced := deploy(published(announced), stored(authoritySecret, announced.authority))
	for name, c := range map[string]struct {
		server issuer.Keypair
		trust  []byte
		want   bool
	}{
		"the old root signs":                   {replaced.server, first.trust, false},
		"the announced root signs":             {replaced.server, announced.trust, true},
		"clients accept a pod before its sync": {first.server, replaced.trust, true},
		"peers accept a pod before its sync":   {first.server, replaced.server.CA, true},
		"the old root outlives the switch":     {first.server, replaced.withoutPreviousCA().trust, false},
		"peers keep the old root":              {first.server, replaced.withoutPreviousCA().server.CA, false},
		"the new root outlives the switch":     {replaced.server, replaced.withoutPreviousCA().trust, true},
		"an announcement keeps the old root":   {first.server, announced.withoutPreviousCA().trust, true},
		"the old root outlives the ConfigMap":  {first.server, deploy(stored(authoritySecret, replaced.authority)).trust, false},
		"the old root outlives both Secrets":   {first.server, deploy(published(first)).trust, false},
	} {
		got := verifies(c.server, c.trust, time.Now())
		if got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

// The deployment in the third year also extends the root.
func TestOneDeploymentAYearIsEnough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redeploy(t, now(), issuer.Keypair{}, issuer.Keypair{})
		first := c.authority
		for year := range 10 {
			before := c
			time.Sleep(365 * day)
			p := now()
			if !verifies(c.server, c.trust, p.now) {
				t.Fatalf("the certificate had lapsed %d years after the first deployment", year+1)
			}
			c = redeploy(t, p, c.server, c.authority)
			if !verifies(c.server, before.trust, p.now) || !verifies(before.server, c.trust, p.now) {
				t.Errorf("a client on one side of the deployment after %d years refuses the other side", year+1)
			}
		}
		if bytes.Equal(c.authority.Cert, first.Cert) {
			t.Error("the root was never extended; the test proves nothing")
		}
	})
}

func TestInvalidCertificateIsReplacedImmediately(t *testing.T) {
	p, first := now(), deployed(t, -time.Minute, rootLifetime)
	if c := redeploy(t, p, first.server, issuer.Keypair{}); bytes.HasPrefix(c.server.Cert, first.server.Cert) {
		t.Error("an expired certificate was kept in order to announce the new root")
	}
	for _, p := range []plan{{namespace: "other", host: DefaultHost, now: time.Now()}, {namespace: "vault", host: "vault.example.org", now: time.Now()}} {
		first = deployed(t, leafLifetime, rootLifetime)
		if c := redeploy(t, p, first.server, first.authority); bytes.Equal(c.server.Cert, first.server.Cert) {
			t.Errorf("a certificate for other names than those of %+v was kept", p)
		}
	}
	if c := redeploy(t, now(), issuer.Keypair{}, issuer.Keypair{}); len(c.server.Cert) == 0 {
		t.Error("there is no first certificate")
	}
}

func TestCertificatesAreReadFromTheCluster(t *testing.T) {
	first := deployed(t, leafLifetime, rootLifetime)
	secret := func(name string, pair issuer.Keypair) *corev1.Secret {
		return &corev1.Secret{Name: name, Namespace: "vault",
			Data: map[string][]byte{"tls.crt": pair.Cert, "tls.key": pair.Key, "ca.crt": pair.CA}}
	}
	stored := client("", secret(tlsSecret, first.server), secret(authoritySecret, first.authority))
	c, err := ownCertificates(t.Context(), stored, testOptions())
	if err != nil || !bytes.Equal(c.server.Key, first.server.Key) || !bytes.Equal(c.authority.Key, first.authority.Key) {
		t.Errorf("the certificates in the cluster were not kept (%v)", err)
	}
	if c, err := ownCertificates(t.Context(), client(""), testOptions()); err != nil || len(c.server.Cert) == 0 || len(c.authority.Key) == 0 {
		t.Errorf("the first certificates were not issued: %v", err)
	}
	refused := client("", secret(tlsSecret, first.server))
	refused.PrependReactor("get", "secrets", func(ktesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("no right to read it")
	})
	if _, err := ownCertificates(t.Context(), refused, testOptions()); err == nil || !strings.Contains(err.Error(), tlsSecret) {
		t.Errorf("got %v, want an error that names the Secret", err)
	}
}

func TestExpiringRootIsExtended(t *testing.T) {
	g := NewWithT(t)
	first := deployed(t, leafLifetime, 2*leafLifetime-time.Hour)
	c := redeploy(t, now(), first.server, first.authority)
	g.Expect(issuer.LastExpiry(c.trust)).To(BeTemporally("~", time.Now().Add(rootLifetime), time.Minute))
	g.Expect(c.trust).To(Equal(c.authority.Cert), "the bundle has only the new certificate of the root")
	g.Expect(c.server.Cert).To(Equal(first.server.Cert))

	root, err := issuer.LoadCA(c.authority)
	g.Expect(err).NotTo(HaveOccurred())
	renewed, err := root.Renew(c.server)
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(verifies(renewed, first.trust, time.Now())).To(BeTrue(), "a client that has the root's old certificate")

	broken := issuer.Keypair{Cert: first.authority.Cert, Key: []byte("x")}
	if c := redeploy(t, now(), first.server, broken); bytes.Equal(c.authority.Key, broken.Key) {
		t.Error("a root without a usable key was kept")
	}
}
