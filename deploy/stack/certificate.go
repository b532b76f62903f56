package stack

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

// authoritySecret stores the root CA and its key in the format that cert-manager's CA issuers read. No pod mounts it,
// and only the service account of the renewal job may read it. A user who can read Secrets in this namespace already
// has the server key.
const authoritySecret = "vault-ca-key"

const (
	day = 24 * time.Hour
	// The leaf is valid for 13 months, the maximum that clients accept. The root outlives several leaves.
	rootLifetime = 5 * 365 * day
	leafLifetime = 397 * day
	// reuseFor is the minimum remaining validity for a certificate to be reused. The renewal job replaces it sooner.
	reuseFor = 90 * day
)

// certificates holds the stack's TLS material.
type certificates struct {
	// server is the key pair that the pods serve. They trust its CA.
	server issuer.Keypair
	// trust is the CA bundle for clients: the signing root and, during a root rotation, the previous or next root.
	trust []byte
	// settled replaces trust once all pods serve the certificate. It lacks the previous root.
	settled []byte
	// authority is the root CA and its key. It is empty if the root is managed elsewhere.
	authority issuer.Keypair
	// managed means that cert-manager writes the Secrets, so vaultproof must not.
	managed bool
}

// serverNames returns all names that clients use to reach the listener.
func serverNames(namespace, host string) []string {
	names := []string{"localhost", "127.0.0.1", host}
	for _, service := range []string{activeService, "*." + headlessService} {
		for _, suffix := range []string{"", "." + namespace, "." + namespace + ".svc", "." + namespace + ".svc.cluster.local"} {
			names = append(names, service+suffix)
		}
	}
	return names
}

// ownCertificates returns certificates from the built-in issuer. It reuses those in the cluster if they are valid
// for another 90 days and cover all names.
func ownCertificates(ctx context.Context, client kubernetes.Interface, opts Options) (certificates, error) {
	server, err := readKeypair(ctx, client, opts.Namespace, tlsSecret)
	if err != nil {
		return certificates{}, err
	}
	authority, err := readKeypair(ctx, client, opts.Namespace, authoritySecret)
	if err != nil {
		return certificates{}, err
	}
	if len(server.CA) == 0 {
		server.CA, err = publishedTrust(ctx, client, opts.Namespace, authority)
	}
	if err != nil {
		return certificates{}, err
	}
	return plan{namespace: opts.Namespace, host: opts.Host, now: time.Now()}.certificates(server, authority)
}

// publishedTrust returns the clients' CA bundle if it contains the stored root. After the server's Secret was deleted,
// the pods keep serving its certificate until their kubelets have synced the next one, so its root must stay trusted.
func publishedTrust(ctx context.Context, client kubernetes.Interface, namespace string, authority issuer.Keypair) ([]byte, error) {
	published, err := client.CoreV1().ConfigMaps(namespace).Get(ctx, caConfigMap, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("reading ConfigMap %s/%s: %w", namespace, caConfigMap, err)
	}
	root, unusable := issuer.LoadCA(authority)
	if err != nil || unusable != nil || !root.Trusted([]byte(published.Data["ca.crt"])) {
		return nil, nil
	}
	return []byte(published.Data["ca.crt"]), nil
}

// readKeypair reads a kubernetes.io/tls Secret. It returns an empty key pair if there is none. It falls back to the
// backup copy that a deployment leaves if it is interrupted while recreating the Secret.
func readKeypair(ctx context.Context, client kubernetes.Interface, namespace, name string) (issuer.Keypair, error) {
	secret, err := client.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		secret, err = client.CoreV1().Secrets(namespace).Get(ctx, name+kube.AsideSuffix, metav1.GetOptions{})
	}
	if apierrors.IsNotFound(err) {
		return issuer.Keypair{}, nil
	}
	if err != nil {
		return issuer.Keypair{}, fmt.Errorf("reading Secret %s/%s: %w", namespace, name, err)
	}
	return keypairOf(secret), nil
}

func keypairOf(secret *corev1.Secret) issuer.Keypair {
	return issuer.Keypair{Cert: secret.Data[corev1.TLSCertKey], Key: secret.Data[corev1.TLSPrivateKeyKey], CA: secret.Data["ca.crt"]}
}

func tlsObject(meta metav1.ObjectMeta, pair issuer.Keypair) *corev1.Secret {
	return &corev1.Secret{
		APIVersion: "v1", Kind: "Secret",
		ObjectMeta: meta,
		Type:       corev1.SecretTypeTLS,
		Data:       map[string][]byte{corev1.TLSCertKey: pair.Cert, corev1.TLSPrivateKeyKey: pair.Key, "ca.crt": pair.CA},
	}
}

// plan decides which certificates to reuse and which to issue.
type plan struct {
	namespace string
	host      string // the public name
	now       time.Time
}

// certificates returns the certificates to deploy, given the key pairs in the cluster. Either may be empty.
//
// A certificate from a root that clients already trust replaces the old one immediately. A new root is first
// published alongside the old certificate while that is still valid: pods and clients see Secret updates at
// different times, and those with the old Secret would reject those with the new one.
func (p plan) certificates(server, authority issuer.Keypair) (certificates, error) {
	root, err := p.root(authority)
	if err != nil {
		return certificates{}, err
	}
	c := certificates{server: server, settled: root.PEM()}
	if c.authority, err = root.Keypair(); err != nil {
		return certificates{}, err
	}
	names := serverNames(p.namespace, p.host)
	due := issuer.Verify(server, names, p.now.Add(reuseFor))
	usable := issuer.Verify(server, names, p.now) == nil
	if due != nil && (!usable || root.Trusted(server.CA)) {
		if len(server.Cert) > 0 {
			slog.Info("replacing the server certificate", "secret", p.namespace+"/"+tlsSecret, "because", due)
		}
		if c.server, err = root.Server(activeService+"."+p.namespace+".svc", names, leafLifetime); err != nil {
			return certificates{}, err
		}
	}
	c.trust = issuer.Bundle(p.now, root.PEM(), server.CA)
	c.server.CA = c.trust
	if !root.Signed(c.server.Cert) {
		slog.Warn("a new root CA is published, and the server certificate is not renewed until you switch to it: "+
			"when all clients have loaded ConfigMap "+caConfigMap+", delete the Secret and deploy again", "secret", p.namespace+"/"+tlsSecret)
		c.server, c.settled = root.Announce(c.server, p.now), c.trust
	}
	return c, nil
}

// root returns the existing root CA, which it extends unless it is valid for two more leaf lifetimes. It creates one
// only if there is no usable key.
func (p plan) root(authority issuer.Keypair) (*issuer.CA, error) {
	ca, err := issuer.LoadCA(authority)
	if err != nil {
		if len(authority.Cert) > 0 {
			slog.Info("replacing the root CA", "secret", p.namespace+"/"+authoritySecret, "because", err)
		}
		return issuer.NewCA(builtinRoot(p.namespace), rootLifetime)
	}
	if ca.NotAfter().After(p.now.Add(2 * leafLifetime)) {
		return ca, nil
	}
	slog.Warn("extending the root CA: clients that have a copy of ConfigMap "+caConfigMap+" need a new one before theirs expires",
		"namespace", p.namespace, "expires", ca.NotAfter().UTC().Format(time.DateOnly))
	return ca.Extend(rootLifetime)
}
