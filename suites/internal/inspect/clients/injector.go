package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/base/issuer"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// injectorDomains name the webhook and prefix the annotations of the injectors of Vault and OpenBao.
var injectorDomains = []string{"vault.hashicorp.com", "openbao.org"}

// Injector is the admission webhook of an agent injector.
type Injector struct {
	// Status names the webhook and its configuration.
	Status
	Ownership Ownership
	// FailsOpen is true if pods are created without an agent while the injector is down.
	FailsOpen bool
	// Conflict is the result of [CertificateConflict].
	Conflict string
	// Risk describes a single replica that fails open; empty for any other injector.
	Risk string
	// Webhook is the name of its configuration. Deadlock describes how it blocks its own pods; empty if it does not.
	Webhook, Deadlock string
	// Err holds the failed requests that may have left the state or the ownership unknown.
	Err error

	namespaces, pods *metav1.LabelSelector
}

// Injectors finds the agent injectors of the cluster, and tests whether the API server can call them.
func (v *Vault) Injectors(ctx context.Context) ([]Injector, error) {
	var found []Injector
	_, err := walk.List(ctx, "MutatingWebhookConfigurations", v.Client.AdmissionregistrationV1().MutatingWebhookConfigurations().List, metav1.ListOptions{},
		func(config *admissionv1.MutatingWebhookConfiguration) error {
			for _, hook := range config.Webhooks {
				if !slices.Contains(injectorDomains, hook.Name) {
					continue
				}
				injector := Injector{
					Client:    fmt.Sprintf("agent injector (webhook %s of MutatingWebhookConfiguration %s)", hook.Name, config.Name),
					FailsOpen: hook.FailurePolicy != nil && *hook.FailurePolicy == admissionv1.Ignore, namespaces: hook.NamespaceSelector, pods: hook.ObjectSelector,
				}
				v.testInjector(ctx, &injector, hook.ClientConfig)
				injector.Webhook = config.Name
				if injector.Ownership != Other {
					deadlock, err := v.injectorDeadlock(ctx, mutating(config, hook))
					injector.Deadlock, injector.Err = deadlock, errors.Join(injector.Err, err)
				}
				found = append(found, injector)
			}
			return nil
		})
	return found, err
}

func (v *Vault) testInjector(ctx context.Context, injector *Injector, config admissionv1.WebhookClientConfig) {
	ref := config.Service
	if ref == nil {
		injector.Detail = "the webhook uses a URL instead of a Service"
		return
	}
	if ref.Namespace == v.Namespace {
		injector.Ownership = Ours
	}
	name := "Service " + ref.Namespace + "/" + ref.Name
	service, err := v.Client.CoreV1().Services(ref.Namespace).Get(ctx, ref.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		injector.State, injector.Detail = Broken, name+" does not exist"
		return
	} else if err != nil {
		injector.Err = fmt.Errorf("reading %s: %w", name, err)
		injector.Detail = injector.Err.Error()
		return
	}
	address, addressErr := v.readDeployment(ctx, injector, service)
	if ownership := v.owns(ctx, address, ref.Namespace); ownership != Unclear {
		injector.Ownership = ownership
	}
	ready, err := v.readyEndpoints(ctx, ref.Namespace, ref.Name)
	injector.Err = errors.Join(addressErr, err)
	expires := issuer.LastExpiry(config.CABundle)
	switch {
	case err != nil:
		injector.Detail = err.Error()
	case service.Spec.Type == corev1.ServiceTypeExternalName:
		injector.Detail = name + " is an ExternalName"
	case len(ready) == 0:
		injector.State, injector.Detail = Broken, name+" has no ready endpoint"
	case !expires.IsZero() && expires.Before(time.Now()):
		injector.State, injector.Detail = Broken, "its caBundle expired on "+expires.UTC().Format(time.DateOnly)
	case expires.IsZero():
		injector.Detail = "its caBundle is empty, so the API server probably does not trust the injector's certificate"
	default:
		injector.State = Working
	}
}

// readDeployment returns the Vault address that the injector behind a Service gives to agents; empty if it is unknown.
// It reads the Deployment, because an injector that is down may have no pod. It also sets Conflict and Risk.
func (v *Vault) readDeployment(ctx context.Context, injector *Injector, service *corev1.Service) (address string, err error) {
	if len(service.Spec.Selector) == 0 {
		return "", nil
	}
	selector := labels.SelectorFromSet(service.Spec.Selector)
	_, err = walk.List(ctx, "Deployments", v.Client.AppsV1().Deployments(service.Namespace).List, metav1.ListOptions{}, func(d *appsv1.Deployment) error {
		if !selector.Matches(labels.Set(d.Spec.Template.Labels)) {
			return nil
		}
		injector.Conflict = cmp.Or(injector.Conflict, CertificateConflict(d))
		if injector.FailsOpen && (d.Spec.Replicas == nil || *d.Spec.Replicas == 1) {
			injector.Risk = fmt.Sprintf("Deployment %s/%s has one injector replica and its webhook has failurePolicy Ignore, "+
				"so pods that are drained with it start without their secrets: run two replicas", d.Namespace, d.Name)
		}
		for _, container := range d.Spec.Template.Spec.Containers {
			for _, variable := range container.Env {
				if strings.HasPrefix(variable.Name, "AGENT_INJECT_") && (strings.HasSuffix(variable.Name, "_VAULT_ADDR") || strings.HasSuffix(variable.Name, "_BAO_ADDR")) {
					address = variable.Value
				}
			}
		}
		return nil
	})
	return address, err
}

// CertificateConflict describes an injector whose replicas each write their own CA to the webhook; empty for any other
// Deployment.
func CertificateConflict(d *appsv1.Deployment) string {
	for _, c := range d.Spec.Template.Spec.Containers {
		enabled := func(name string) bool {
			return slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool {
				return e.Name == "AGENT_INJECT_"+name && (e.ValueFrom != nil || !slices.Contains([]string{"", "0", "false"}, strings.ToLower(e.Value)))
			})
		}
		if d.Spec.Replicas != nil && *d.Spec.Replicas > 1 && enabled("TLS_AUTO") && !enabled("TLS_CERT_FILE") && !enabled("USE_LEADER_ELECTOR") &&
			len(c.EnvFrom) == 0 && !strings.Contains(strings.Join(c.Args, " "), "-use-leader-elector") {
			return fmt.Sprintf("Deployment %s/%s has %d injector replicas with AGENT_INJECT_TLS_AUTO and no leader election, so each creates its own CA and the API server trusts only one: "+
				"some pods start without their secrets, or are rejected with failurePolicy Fail", d.Namespace, d.Name, *d.Spec.Replicas)
		}
	}
	return ""
}
