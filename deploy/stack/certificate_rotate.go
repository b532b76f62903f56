package stack

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// ErrNoRenewal means that no available issuer can sign a certificate that Vault's clients trust.
var ErrNoRenewal = errors.New("vaultproof cannot renew the server certificate")

// syncAnnotation is updated on a pod to make the kubelet sync its volumes now instead of within a minute or two.
const syncAnnotation = "vaultproof.dev/certificate-sync"

// RenewCertificate replaces Vault's server certificate with one that its clients already trust,
// issued by cert-manager or by the root CA stored in Vault's namespace. It returns the new
// certificate, which the pods do not serve yet; see [HastenCertificate]. If neither issuer is
// available, the error wraps [ErrNoRenewal].
func RenewCertificate(ctx context.Context, t *target.Target) (*x509.Certificate, error) {
	secret, err := servingSecret(ctx, t)
	if err != nil {
		return nil, err
	}
	if name := secret.Annotations[certManagerName]; name != "" {
		return renewManaged(ctx, t, secret, name)
	}
	authority, err := readKeypair(ctx, t.Client, t.Namespace, authoritySecret)
	if err != nil {
		return nil, forbiddenAsNoRenewal(err)
	}
	if len(authority.Key) == 0 {
		return nil, fmt.Errorf("%w: cert-manager does not manage it, and Secret %s/%s contains no root CA with a key", ErrNoRenewal, t.Namespace, authoritySecret)
	}
	root, err := issuer.LoadCA(authority)
	if err != nil {
		return nil, fmt.Errorf("loading the root CA from Secret %s/%s: %w", t.Namespace, authoritySecret, err)
	}
	next, err := root.Renew(keypairOf(secret))
	if errors.Is(err, issuer.ErrOtherCA) {
		return nil, fmt.Errorf("%w with Secret %s/%s: %w", ErrNoRenewal, t.Namespace, authoritySecret, err)
	}
	if err != nil {
		return nil, fmt.Errorf("renewing the certificate in Secret %s/%s: %w", t.Namespace, secret.Name, err)
	}
	renewed := secret.DeepCopy()
	renewed.Data[corev1.TLSCertKey], renewed.Data[corev1.TLSPrivateKeyKey] = next.Cert, next.Key
	// The update includes the resource version, so a concurrent renewal causes a conflict.
	if _, err := t.Client.CoreV1().Secrets(t.Namespace).Update(ctx, renewed, metav1.UpdateOptions{FieldManager: "vaultproof"}); err != nil {
		return nil, fmt.Errorf("writing the renewed certificate to Secret %s/%s: %w", t.Namespace, secret.Name, forbiddenAsNoRenewal(err))
	}
	return issuer.Leaf(next.Cert)
}

// HastenCertificate makes the kubelets refresh the mounted Secret immediately. A kubelet's cache
// may still contain the old Secret, so repeat the call while any pod serves the old certificate.
func HastenCertificate(ctx context.Context, t *target.Target) error {
	pods, err := t.Pods(ctx)
	if err != nil {
		return err
	}
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, syncAnnotation, time.Now().UTC().Format(time.RFC3339Nano))
	for _, pod := range pods {
		_, err := t.Client.CoreV1().Pods(t.Namespace).Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("annotating pod %s/%s: %w", t.Namespace, pod.Name, err)
		}
	}
	return nil
}

// servingSecret returns the TLS Secret that the Vault container mounts.
func servingSecret(ctx context.Context, t *target.Target) (*corev1.Secret, error) {
	template, err := t.Template(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range target.SecretsIn(target.Mounted(template.Spec, t.Container)) {
		secret, err := t.Client.CoreV1().Secrets(t.Namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, forbiddenAsNoRenewal(fmt.Errorf("reading Secret %s/%s: %w", t.Namespace, name, err))
		}
		if len(secret.Data[corev1.TLSCertKey]) > 0 && len(secret.Data[corev1.TLSPrivateKeyKey]) > 0 {
			return secret, nil
		}
	}
	return nil, fmt.Errorf("%w: container %s mounts no Secret that contains tls.crt and tls.key", ErrNoRenewal, t.Container)
}

// renewManaged requests a renewal from cert-manager, as cmctl does, and waits for the Secret to be updated.
func renewManaged(ctx context.Context, t *target.Target, secret *corev1.Secret, name string) (*x509.Certificate, error) {
	dyn, err := dynamic.NewForConfig(t.Config)
	if err != nil {
		return nil, fmt.Errorf("creating a cert-manager client: %w", err)
	}
	certificates := dyn.Resource(schema.GroupVersionResource{Group: "cert-manager.io", Version: "v1", Resource: "certificates"}).Namespace(t.Namespace)
	certificate, err := certificates.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, forbiddenAsNoRenewal(fmt.Errorf("reading Certificate %s/%s: %w", t.Namespace, name, err))
	}
	if err := setIssuingCondition(certificate); err != nil {
		return nil, err
	}
	if _, err := certificates.UpdateStatus(ctx, certificate, metav1.UpdateOptions{FieldManager: "vaultproof"}); err != nil {
		return nil, forbiddenAsNoRenewal(fmt.Errorf("requesting renewal of Certificate %s/%s: %w", t.Namespace, name, err))
	}
	ctx, cancel := context.WithTimeout(ctx, issueTimeout)
	defer cancel()
	var leaf *x509.Certificate
	err = wait.PollUntilContextCancel(ctx, issuePoll, true, func(ctx context.Context) (bool, error) {
		now, err := t.Client.CoreV1().Secrets(t.Namespace).Get(ctx, secret.Name, metav1.GetOptions{})
		if err != nil || string(now.Data[corev1.TLSCertKey]) == string(secret.Data[corev1.TLSCertKey]) {
			return false, nil // retry until the timeout
		}
		leaf, err = issuer.Leaf(now.Data[corev1.TLSCertKey])
		return err == nil, nil
	})
	if err != nil {
		return nil, fmt.Errorf("cert-manager did not renew Certificate %s/%s within %s: %w", t.Namespace, name, issueTimeout, err)
	}
	return leaf, nil
}

// setIssuingCondition sets the condition that triggers a cert-manager renewal.
func setIssuingCondition(certificate *unstructured.Unstructured) error {
	conditions := []any{map[string]any{
		"type": "Issuing", "status": "True", "reason": "ManuallyTriggered", "message": "renewal requested by vaultproof",
		"lastTransitionTime": time.Now().UTC().Format(time.RFC3339), "observedGeneration": certificate.GetGeneration(),
	}}
	for _, c := range kube.Items(certificate.Object, "status", "conditions") {
		if c["type"] != "Issuing" {
			conditions = append(conditions, c)
		}
	}
	if err := unstructured.SetNestedSlice(certificate.Object, conditions, "status", "conditions"); err != nil {
		return fmt.Errorf("requesting renewal of Certificate %s: %w", certificate.GetName(), err)
	}
	return nil
}

// forbiddenAsNoRenewal wraps a Forbidden error in ErrNoRenewal.
func forbiddenAsNoRenewal(err error) error {
	if apierrors.IsForbidden(err) {
		return fmt.Errorf("%w: %w", ErrNoRenewal, err)
	}
	return err
}
