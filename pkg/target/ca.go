package target

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// caName is the ConfigMap or Secret that holds Vault's CA under caKey.
const (
	caName = "vault-ca"
	caKey  = "ca.crt"
)

// bundle is a possible location of the CA: a key of a ConfigMap or Secret, or a file.
type bundle struct {
	kind, name, key string
}

// Kinds of bundles.
const (
	inConfigMap = "ConfigMap"
	inSecret    = "Secret"
	inFile      = "file" // specified in the target file
)

// findCA reads the CA from the location in the target file, or else from the ConfigMap or Secret vault-ca. Failing
// that, it uses the mounted CA that signed the pods' certificates; other mounted CAs may belong to a database, for
// example. A target without a CA is verified against the system roots.
func (t *Target) findCA(ctx context.Context, file File, spec corev1.PodSpec, seen []podChain) error {
	if t.Plaintext {
		return nil
	}
	if file.TLS.CAFile != "" {
		pem, err := file.read("tls.caFile", file.TLS.CAFile)
		t.CA, t.ca = pem, bundle{kind: inFile, name: file.TLS.CAFile}
		t.recordFound("CA", file.TLS.CAFile+wrongCAHint(pem, seen))
		return err
	}
	explicit := configuredBundle(file.TLS)
	bundles := explicit
	if len(bundles) == 0 {
		pod, err := t.readPod(ctx, spec)
		files, _ := configTexts(pod)
		if err != nil && !apierrors.IsForbidden(err) { // if access is denied, use the files read so far
			return err
		}
		bundles = append([]bundle{{inConfigMap, caName, caKey}, {inSecret, caName, caKey}}, referencedBundles(spec, t.Container, files)...)
	}
	// A configured or published CA is used even if it did not sign the certificates, because clients use it too.
	fits := func(b bundle, pem []byte) bool {
		return len(explicit) > 0 || b.name == caName || len(seen) == 0 || signedBy(pem, seen)
	}
	var refused, others []string
	for _, b := range bundles {
		pem, err := t.readBundle(ctx, b)
		switch name := b.kind + " " + b.name; {
		case apierrors.IsForbidden(err):
			refused = append(refused, name)
		case err != nil:
			return fmt.Errorf("reading %s %s/%s: %w", b.kind, t.Namespace, b.name, err)
		case len(pem) > 0 && fits(b, pem):
			t.CA, t.ca = pem, b
			t.recordFound("CA", fmt.Sprintf("%s, key %s%s", name, b.key, wrongCAHint(pem, seen)))
			return nil
		case len(pem) > 0:
			others = append(others, name)
		}
	}
	if len(explicit) > 0 && len(refused) == 0 {
		return fmt.Errorf("the CA that the target file names (%s %s/%s, key %s) does not exist: check its name and key",
			explicit[0].kind, t.Namespace, explicit[0].name, explicit[0].key)
	}
	t.withoutCA(seen, refused, others)
	return nil
}

// wrongCAHint returns a suffix for the description of a configured or published CA that did not sign the pods' certificates.
func wrongCAHint(pem []byte, seen []podChain) string {
	if len(seen) == 0 || signedBy(pem, seen) {
		return ""
	}
	return ", which did not sign the certificates of Vault's pods: set tls.caFile in a target file to the CA that did"
}

// withoutCA records why no CA was found, and which roots verify the certificates instead.
func (t *Target) withoutCA(seen []podChain, refused, others []string) {
	t.PublicCA = publicCA(t.roots, seen)
	if len(t.PublicCA) > 0 {
		t.recordFound("CA", "one of the system's roots, which signed the certificates of Vault's pods")
		return
	}
	once := func(names []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), " and ")
	}
	why := "there is no " + caName + ", and Vault's pods mount no CA"
	switch {
	case len(refused) > 0:
		why = "the kubeconfig user lacks permission to read " + once(refused)
	case len(others) > 0:
		why = "the CA that Vault's pods mount (" + once(others) + ") did not sign the certificates of Vault's pods: " +
			"set tls.caFile in a target file to the CA that did"
	}
	t.recordMissing("CA", why+"; certificates are verified with the system's roots")
}

func configuredBundle(explicit FileTLS) []bundle {
	key := cmp.Or(explicit.CAKey, caKey)
	switch {
	case explicit.CAConfigMap != "":
		return []bundle{{inConfigMap, explicit.CAConfigMap, key}}
	case explicit.CASecret != "":
		return []bundle{{inSecret, explicit.CASecret, key}}
	}
	return nil
}

// readBundle returns nil if the object or key does not exist.
func (t *Target) readBundle(ctx context.Context, b bundle) ([]byte, error) {
	content := podspec.Get(ctx, t.Client, podspec.Object{Kind: podspec.Kind(b.kind), Namespace: t.Namespace, Name: b.name})
	if content.Missing() {
		return nil, nil
	}
	return content.Data[b.key], content.Err
}

// referencedBundles returns the distinct CA locations that the containers of Vault's pods refer to, most likely first. With
// bank-vaults, only the unsealer container is configured with the CA file. The Secrets that the Vault container mounts
// come last, because a CA is often stored with the certificate that it signed.
func referencedBundles(spec corev1.PodSpec, container string, files map[string]string) []bundle {
	vault := kube.Container(spec, container)
	referenced := mountedBundles(spec, vault, caPaths(spec, container, files)...)
	for _, c := range containersOf(spec) {
		referenced = append(referenced, mountedBundles(spec, c, podspec.LiteralVariable(c, "VAULT_CACERT"))...)
	}
	for _, m := range vault.VolumeMounts {
		nextToCertificate := mountedBundles(spec, vault, path.Join(m.MountPath, caKey))
		for _, name := range SecretsIn([]corev1.Volume{podspec.VolumeNamed(spec, m.Name)}) {
			nextToCertificate = append(nextToCertificate, bundle{inSecret, name, caKey}) // the key need not be mounted
		}
		referenced = append(referenced, slices.DeleteFunc(nextToCertificate, func(b bundle) bool { return b.kind != inSecret })...)
	}
	var once []bundle
	for _, b := range referenced {
		if !slices.Contains(once, b) {
			once = append(once, b)
		}
	}
	return once
}

// containersOf returns all containers of a pod, including init containers, which may be sidecars.
func containersOf(spec corev1.PodSpec) []corev1.Container {
	return slices.Concat(spec.Containers, spec.InitContainers)
}

// caPaths returns the CA files in the Vault container: the one that "vault status" uses, and those with which Raft
// peers verify each other.
func caPaths(spec corev1.PodSpec, container string, files map[string]string) []string {
	var paths []string
	for _, name := range []string{"VAULT_CACERT", "BAO_CACERT"} {
		if own := podspec.LiteralVariable(kube.Container(spec, container), name); own != "" {
			paths = append(paths, own)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for _, file := range vaulthcl.Settings(files[name], "leader_ca_cert_file") {
			if file != "" && !slices.Contains(paths, file) {
				paths = append(paths, file)
			}
		}
	}
	return paths
}

// mountedBundles returns the sources of the files that a container mounts at paths.
func mountedBundles(spec corev1.PodSpec, c corev1.Container, paths ...string) (found []bundle) {
	for _, at := range paths {
		for _, f := range podspec.Providers(spec, c, at) {
			found = append(found, bundle{string(f.Source.Kind), f.Source.Name, f.Key})
		}
	}
	return found
}

// podChain is the certificate chain that a pod presents, leaf first.
type podChain struct {
	pod   string
	chain []*x509.Certificate
}

// certificates returns the chains of all pods that respond. It sends no data after the handshake.
func (t *Target) certificates(ctx context.Context) ([]podChain, error) {
	pods, err := t.Pods(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]podChain, len(pods))
	var wait sync.WaitGroup
	for i := range pods {
		wait.Go(func() {
			if chain, err := t.ServedChain(ctx, pods[i].Name, queryTimeout); err == nil {
				all[i] = podChain{pods[i].Name, chain}
			}
		})
	}
	wait.Wait()
	return slices.DeleteFunc(all, func(s podChain) bool { return len(s.chain) == 0 }), nil
}

// issuers returns the roots that verify the chain, if any. Nil roots means the system roots. It ignores the names in
// the certificate, and whether the certificate or its CA has expired.
func (s podChain) issuers(roots *x509.CertPool) []*x509.Certificate {
	leaf := s.chain[0]
	intermediates := x509.NewCertPool()
	for _, c := range s.chain[1:] {
		intermediates.AddCert(c)
	}
	var all []*x509.Certificate
	for _, at := range []time.Time{time.Now(), leaf.NotAfter, leaf.NotBefore} {
		paths, err := leaf.Verify(x509.VerifyOptions{
			Roots: roots, Intermediates: intermediates, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
		})
		if err != nil {
			continue
		}
		for _, path := range paths {
			all = append(all, path[len(path)-1])
		}
		break
	}
	return all
}

// signedBy reports whether a PEM bundle verifies the chain of any pod.
func signedBy(bundle []byte, seen []podChain) bool {
	roots := x509.NewCertPool()
	return roots.AppendCertsFromPEM(bundle) && slices.ContainsFunc(seen, func(s podChain) bool { return len(s.issuers(roots)) > 0 })
}

// publicCA returns, in PEM, the roots that verify the pods' chains. Nil roots means the system roots.
func publicCA(roots *x509.CertPool, seen []podChain) []byte {
	var text bytes.Buffer
	var distinct []*x509.Certificate
	for _, s := range seen {
		for _, root := range s.issuers(roots) {
			if !slices.ContainsFunc(distinct, root.Equal) {
				distinct = append(distinct, root)
				_ = pem.Encode(&text, &pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}) // writing to a buffer cannot fail
			}
		}
	}
	return text.Bytes()
}
