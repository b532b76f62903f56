package target

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
)

// serverBy returns a pod's certificate chain from a new CA, and that CA in PEM.
func serverBy(t *testing.T, life time.Duration) (podChain, []byte) {
	t.Helper()
	ca, err := issuer.NewCA("test", 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return serverOf(t, ca, life)
}

func serverOf(t *testing.T, ca *issuer.CA, life time.Duration) (podChain, []byte) {
	t.Helper()
	pair, err := ca.Server("test", []string{"vault.vault.svc"}, life)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := issuer.Leaf(pair.Cert)
	if err != nil {
		t.Fatal(err)
	}
	return podChain{"vault-0", []*x509.Certificate{leaf}}, pair.CA
}

// aged returns a certificate for the CA that was valid until a minute ago.
func aged(t *testing.T, ca *issuer.CA) []byte {
	t.Helper()
	pair, err := ca.Keypair()
	if err != nil {
		t.Fatal(err)
	}
	signer, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	old := *signer.Leaf
	old.NotBefore, old.NotAfter = time.Now().Add(-24*time.Hour), time.Now().Add(-time.Minute)
	der, err := x509.CreateCertificate(rand.Reader, &old, &old, old.PublicKey, signer.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// The Vault container may also mount unrelated CAs, such as that of its database.
func TestWhichCASignedVaultsCertificate(t *testing.T) {
	vault, own := serverBy(t, time.Hour)
	lapsed, old := serverBy(t, time.Nanosecond)
	_, database := serverBy(t, time.Hour)
	aging, err := issuer.NewCA("test", 24*time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	outliving, _ := serverOf(t, aging, time.Hour)
	gone := aged(t, aging)
	silent := []podChain{}
	for name, c := range map[string]struct {
		seen           []podChain
		database, tls  []byte // ca.crt of the Secrets that are mounted, in that order
		published      []byte // ConfigMap vault-ca
		public         []byte // roots of this machine
		ca             []byte
		secret, unseen string
	}{
		"next to its certificate":     {[]podChain{vault}, database, own, nil, nil, own, "tls", ""},
		"the same, expired":           {[]podChain{lapsed}, database, old, nil, nil, old, "tls", ""},
		"whose CA has expired":        {[]podChain{outliving}, database, gone, nil, nil, gone, "tls", ""},
		"known to another pod":        {[]podChain{lapsed, vault}, database, own, nil, nil, own, "tls", ""},
		"no pod responds":             {silent, database, own, nil, nil, database, "database", ""},
		"published, and wrong":        {[]podChain{vault}, database, own, old, nil, old, "", ""},
		"a public one":                {[]podChain{vault}, database, nil, nil, own, nil, "", ""},
		"a public one, nothing given": {[]podChain{vault}, nil, nil, nil, own, nil, "", ""},
		"nowhere":                     {[]podChain{vault}, database, nil, nil, nil, nil, "", "(Secret database) did not sign the certificates of Vault's pods: set tls.caFile"},
		"nowhere, and nothing given":  {[]podChain{vault}, nil, nil, nil, nil, nil, "", "Vault's pods mount no CA"},
	} {
		var objects []runtime.Object
		spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "vault"}}}
		for _, mounted := range []struct {
			name string
			ca   []byte
		}{{"database", c.database}, {"tls", c.tls}} {
			objects = append(objects, &corev1.Secret{Namespace: "vault", Name: mounted.name, Data: map[string][]byte{caKey: mounted.ca}})
			spec.Volumes = append(spec.Volumes, corev1.Volume{Name: mounted.name, Secret: &corev1.SecretVolumeSource{SecretName: mounted.name}})
			spec.Containers[0].VolumeMounts = append(spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: mounted.name, MountPath: "/" + mounted.name})
		}
		if c.published != nil {
			objects = append(objects, &corev1.ConfigMap{Namespace: "vault", Name: caName, Data: map[string]string{caKey: string(c.published)}})
		}
		found := &Target{Client: fake.NewClientset(objects...), Namespace: "vault", Container: "vault", roots: x509.NewCertPool()}
		found.roots.AppendCertsFromPEM(c.public)
		if err := found.findCA(t.Context(), File{}, spec, c.seen); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		file, err := found.File()
		if err != nil || !bytes.Equal(found.CA, c.ca) || file.TLS.CASecret != c.secret {
			t.Errorf("%s: used the CA of Secret %q (%v), found %v", name, file.TLS.CASecret, err, found.seen)
		}
		if wrong := strings.Contains(found.seen.facts["CA"], "did not sign"); wrong != (c.published != nil) {
			t.Errorf("%s: the CA is described as %q", name, found.seen.facts["CA"])
		}
		if !bytes.Equal(found.PublicCA, c.public) {
			t.Errorf("%s: roots that signed it:\n%s\nwant:\n%s", name, found.PublicCA, c.public)
		}
		if why := found.seen.reasons["CA"]; (why == "") != (c.unseen == "") || !strings.Contains(why, c.unseen) {
			t.Errorf("%s: it is not found because %q, want %q", name, why, c.unseen)
		}
	}
}
