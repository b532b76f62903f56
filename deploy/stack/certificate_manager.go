package stack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/deploy"
	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
)

const (
	certManagerGroup = "cert-manager.io/v1"
	// issueTimeout is how long cert-manager may take to issue a root and a leaf.
	issueTimeout = 60 * time.Second
	issuePoll    = 250 * time.Millisecond
)

// hasCertManager reports whether the cluster serves the cert-manager API.
func hasCertManager(client kubernetes.Interface) (bool, error) {
	list, err := client.Discovery().ServerResourcesForGroupVersion(certManagerGroup)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("checking whether cert-manager is installed: %w", err)
	}
	return slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Kind == "Certificate" }), nil
}

// deployCertificates returns the certificates to deploy: from cert-manager if it is installed, and from the
// built-in issuer otherwise.
func deployCertificates(ctx context.Context, applier *kube.Client, client kubernetes.Interface, opts Options) (certificates, error) {
	managed, err := hasCertManager(client)
	if err != nil {
		return certificates{}, err
	}
	if !managed {
		return ownCertificates(ctx, client, opts)
	}
	before, err := readKeypair(ctx, client, opts.Namespace, tlsSecret)
	if err != nil {
		return certificates{}, err
	}
	objects, err := certManagerObjects(opts)
	if err != nil {
		return certificates{}, err
	}
	if err := keepRootName(ctx, client, objects, opts.Namespace); err != nil {
		return certificates{}, err
	}
	if err := applier.Apply(ctx, objects); err != nil {
		return certificates{}, err
	}
	issuerName, _, _ := unstructured.NestedString(objects.Find("Certificate", "vault-server").Object, "spec", "issuerRef", "name")
	server, err := awaitIssued(ctx, client, opts, issuerName)
	if err != nil {
		return certificates{}, err
	}
	if err := labelIssued(ctx, client, opts.Namespace); err != nil {
		return certificates{}, err
	}
	slog.Info("cert-manager issues Vault's certificates", "secret", opts.Namespace+"/"+tlsSecret)
	return managedCertificates(server, before.CA), nil
}

// managedCertificates publishes the CA of cert-manager's certificate, and at first also the previous one.
func managedCertificates(server issuer.Keypair, previous []byte) certificates {
	settled := issuer.Bundle(time.Now(), server.CA)
	return certificates{server: server, trust: issuer.Bundle(time.Now(), settled, previous), settled: settled, managed: true}
}

// expectedCertificates returns the certificates that deployCertificates would return for the current cluster state,
// and the cert-manager objects that it would apply.
func expectedCertificates(ctx context.Context, client kubernetes.Interface, opts Options) (certificates, kube.Objects, error) {
	managed, err := hasCertManager(client)
	if err != nil {
		return certificates{}, nil, err
	}
	if !managed {
		tls, err := ownCertificates(ctx, client, opts)
		return tls, nil, err
	}
	server, err := readKeypair(ctx, client, opts.Namespace, tlsSecret)
	if err != nil {
		return certificates{}, nil, err
	}
	objects, err := certManagerObjects(opts)
	if err == nil {
		err = keepRootName(ctx, client, objects, opts.Namespace)
	}
	objects = slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetKind() == "Namespace" })
	return managedCertificates(server, nil), objects, err
}

// certManagerObjects returns the cert-manager objects and the namespace, which they need before the rest of the
// stack is applied.
func certManagerObjects(opts Options) (kube.Objects, error) {
	stack, objects, err := assemble(opts, placeholders)
	if err != nil {
		return nil, err
	}
	if namespace := stack.Find("Namespace", opts.Namespace); namespace != nil {
		objects = append(objects, namespace)
	}
	objects.Manage()
	return objects, nil
}

// certManagerManifests returns the cert-manager objects without patches.
func certManagerManifests(opts Options) (kube.Objects, error) {
	manifest, err := fs.ReadFile(deploy.FS, "certificates/cert-manager.yaml")
	if err != nil {
		return nil, fmt.Errorf("reading the embedded manifests: %w", err)
	}
	objects, err := kube.Decode(manifest)
	if err != nil {
		return nil, fmt.Errorf("parsing the cert-manager manifests: %w", err)
	}
	for _, object := range objects {
		object.SetNamespace(opts.Namespace)
	}
	var dns, ips []any
	for _, name := range serverNames(opts.Namespace, opts.Host) {
		if net.ParseIP(name) != nil {
			ips = append(ips, name)
			continue
		}
		dns = append(dns, name)
	}
	objects.Manage()
	return objects, cmp.Or(
		objects.Set("Certificate", "vault-server", dns, "spec", "dnsNames"),
		objects.Set("Certificate", "vault-server", ips, "spec", "ipAddresses"),
	)
}

// issuedSecrets maps each Secret that cert-manager writes to its Certificate.
var issuedSecrets = map[string]string{tlsSecret: "vault-server", authoritySecret: "vault-ca"}

// withoutIssued omits the Secrets that cert-manager wrote for the stack, which a deployment does not modify.
func withoutIssued(ctx context.Context, client kubernetes.Interface, objects kube.Objects) (kube.Objects, error) {
	managed, err := hasCertManager(client)
	if err != nil || !managed {
		return objects, err
	}
	var rest kube.Objects
	for _, object := range objects {
		certificate := issuedSecrets[object.GetName()]
		if object.GetKind() != "Secret" || certificate == "" {
			rest = append(rest, object)
			continue
		}
		secret, err := client.CoreV1().Secrets(object.GetNamespace()).Get(ctx, object.GetName(), metav1.GetOptions{})
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) {
			return nil, fmt.Errorf("reading %s: %w", kube.String(object), err)
		}
		if err != nil || secret.Annotations[certManagerName] != certificate {
			rest = append(rest, object)
		}
	}
	return rest, nil
}

// labelIssued adds the managed-by label to the Secrets that cert-manager wrote for the stack. A Secret written before
// its Certificate specified the label might otherwise not get it until the next renewal.
func labelIssued(ctx context.Context, client kubernetes.Interface, namespace string) error {
	const ours = `{"metadata":{"labels":{"` + kube.ManagedByLabel + `":"` + kube.ManagedBy + `"}}}`
	secrets := client.CoreV1().Secrets(namespace)
	for name, certificate := range issuedSecrets {
		secret, err := secrets.Get(ctx, name, metav1.GetOptions{})
		if err == nil && secret.Annotations[certManagerName] == certificate && secret.Labels[kube.ManagedByLabel] != kube.ManagedBy {
			_, err = secrets.Patch(ctx, name, types.MergePatchType, []byte(ours), metav1.PatchOptions{FieldManager: kube.FieldManager})
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("labeling Secret %s/%s, which cert-manager created: %w", namespace, name, err)
		}
	}
	return nil
}

// awaitIssued waits until the Secret holds a certificate that can be served. After a change of the issuer, it waits for
// the new certificate, whose CA the deployment has to publish.
func awaitIssued(ctx context.Context, client kubernetes.Interface, opts Options, issuerName string) (issuer.Keypair, error) {
	var server issuer.Keypair
	retry := kube.Retry{Interval: issuePoll, Timeout: issueTimeout, Pending: "not checked yet"}
	err := retry.Do(ctx, func(ctx context.Context) error {
		secret, err := client.CoreV1().Secrets(opts.Namespace).Get(ctx, tlsSecret, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if err := requestTakeover(ctx, client, secret); err != nil {
			return err
		}
		server = keypairOf(secret)
		if from := secret.Annotations[certManagerIssuer]; from != "" && from != issuerName {
			return fmt.Errorf("the certificate is still from issuer %s instead of %s", from, issuerName)
		}
		return verifyIssued(secret, opts)
	})
	if err != nil {
		return server, fmt.Errorf("cert-manager did not issue a certificate to Secret %s/%s within %s (%w): run `%s describe certificate vault-server` for details",
			opts.Namespace, tlsSecret, issueTimeout, err, opts.Cluster.Kubectl(opts.Namespace))
	}
	return server, nil
}

// verifyIssued checks that the Secret's certificate is valid now and comes from cert-manager rather than from the
// built-in issuer.
func verifyIssued(secret *corev1.Secret, opts Options) error {
	if secret.Annotations[certManagerName] == "" {
		return errors.New("cert-manager has not written the Secret yet")
	}
	return issuer.Verify(keypairOf(secret), serverNames(opts.Namespace, opts.Host), time.Now())
}

// The annotations that name a Secret's Certificate and its issuer.
const (
	certManagerName   = "cert-manager.io/certificate-name"
	certManagerIssuer = "cert-manager.io/issuer-name"
)
