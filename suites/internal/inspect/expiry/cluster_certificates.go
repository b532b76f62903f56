package expiry

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/vaultaddr"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// injectorWebhooks are the webhook names in the charts of Vault and OpenBao.
var injectorWebhooks = []string{"vault.hashicorp.com", "openbao.org"}

// IngressCertificates evaluates the TLS Secrets of the routes that terminate TLS in front of Vault.
func IngressCertificates(ctx context.Context, client kubernetes.Interface, routes []ingress.Route, now time.Time) (result assess.Result) {
	seen := map[string]bool{}
	for _, route := range routes {
		for _, reference := range route.Secrets {
			if route.Passthrough || seen[reference] {
				continue
			}
			seen[reference] = true
			place := fmt.Sprintf("Secret %s (%s)", reference, route.Object)
			namespace, name, _ := strings.Cut(reference, "/")
			secret, err := client.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
			if apierrors.IsNotFound(err) {
				result.NotTested("cannot check the certificate in %s: it does not exist", place)
				continue
			} else if err != nil {
				result.Unchecked("the certificate in "+place, err)
				continue
			}
			for i, c := range issuer.Certificates(secret.Data[corev1.TLSCertKey]) {
				// Clients can bypass an expired intermediate, and a listener with several Secrets picks one by host name.
				served := i == 0 && (len(route.Secrets) == 1 || c.VerifyHostname(route.Name()) == nil)
				result.Add(Certificate{Certificate: c, Place: place, Manual: !Managed(secret), InUse: served, Fix: "renew it, or clients cannot reach Vault through this route"}.Evaluate(now))
			}
		}
	}
	return result
}

// InjectorCertificates evaluates the CA bundles of the agent injectors that serve this Vault.
func InjectorCertificates(ctx context.Context, client kubernetes.Interface, vault vaultaddr.Names, now time.Time) (result assess.Result) {
	list := client.AdmissionregistrationV1().MutatingWebhookConfigurations().List
	coverage, err := walk.List(ctx, "MutatingWebhookConfigurations", list, metav1.ListOptions{}, func(config *admissionv1.MutatingWebhookConfiguration) error {
		for _, webhook := range config.Webhooks {
			ca := Certificate{
				Certificate: Last(issuer.Certificates(webhook.ClientConfig.CABundle)), Place: "caBundle in MutatingWebhookConfiguration " + config.Name,
				Manual: config.Annotations["cert-manager.io/inject-ca-from"] == "", InUse: true,
				Fix: "renew the injector's certificate and the bundle, or new pods get no Vault agent",
			}
			if ca.Certificate == nil || webhook.ClientConfig.Service == nil || !slices.Contains(injectorWebhooks, webhook.Name) {
				continue
			}
			serves, err := injectorServes(ctx, client, *webhook.ClientConfig.Service, vault)
			result.Unchecked(ca.Place, err)
			if serves {
				result.Add(ca.Evaluate(now))
			}
		}
		return nil
	})
	result.Unchecked("the CA bundle of the agent injector", err)
	result.Cover(coverage)
	return result
}

// injectorServes reports whether an injector runs in Vault's namespace, or has Vault's address in its environment.
func injectorServes(ctx context.Context, client kubernetes.Interface, reference admissionv1.ServiceReference, vault vaultaddr.Names) (bool, error) {
	if reference.Namespace == vault.Namespace {
		return true, nil
	}
	service, err := client.CoreV1().Services(reference.Namespace).Get(ctx, reference.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && len(service.Spec.Selector) == 0 {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	pods, err := client.CoreV1().Pods(service.Namespace).List(ctx, metav1.ListOptions{LabelSelector: labels.Set(service.Spec.Selector).String(), Limit: 1})
	if err != nil || len(pods.Items) == 0 {
		return false, err
	}
	for _, container := range pods.Items[0].Spec.Containers {
		for _, variable := range container.Env {
			if slices.ContainsFunc(vaultaddr.Hosts(variable.Value), func(host string) bool { return vault.Has(host, service.Namespace) }) {
				return true, nil
			}
		}
	}
	return false, nil
}
