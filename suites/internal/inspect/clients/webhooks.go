package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/walk"
)

// This file finds the admission webhooks that keep Vault from starting once all pods have stopped.

// webhook is a mutating or a validating admission webhook.
type webhook struct {
	admissionv1.ValidatingWebhook
	kind, configuration string
}

func mutating(config *admissionv1.MutatingWebhookConfiguration, hook admissionv1.MutatingWebhook) webhook {
	return webhook{admissionv1.ValidatingWebhook{
		Name: hook.Name, ClientConfig: hook.ClientConfig, Rules: hook.Rules, FailurePolicy: hook.FailurePolicy,
		NamespaceSelector: hook.NamespaceSelector, ObjectSelector: hook.ObjectSelector, MatchConditions: hook.MatchConditions,
	}, "MutatingWebhookConfiguration", config.Name}
}

func (w webhook) String() string {
	return "webhook " + w.Name + " of " + w.kind + " " + w.configuration
}

// guardsPods reports whether the webhook is known to reject the pods that it selects while its Service is down. Match
// conditions may exempt any pod.
func (w webhook) guardsPods() bool {
	has := func(list []string, wanted ...string) bool {
		return slices.ContainsFunc(list, func(item string) bool { return item == "*" || slices.Contains(wanted, item) })
	}
	createsPods := slices.ContainsFunc(w.Rules, func(r admissionv1.RuleWithOperations) bool {
		creates := slices.Contains(r.Operations, admissionv1.Create) || slices.Contains(r.Operations, admissionv1.OperationAll)
		namespaced := r.Scope == nil || *r.Scope != admissionv1.ClusterScope
		return creates && namespaced && has(r.APIGroups, "") && has(r.Resources, "pods", "*/*")
	})
	failsClosed := w.FailurePolicy == nil || *w.FailurePolicy == admissionv1.Fail
	return createsPods && failsClosed && len(w.MatchConditions) == 0 && w.ClientConfig.Service != nil
}

// Workload is an object that runs pods. Its template has their namespace.
type Workload struct {
	Name     string
	Template corev1.PodTemplateSpec
}

// selects reports whether a webhook is known to be called for the pods of a workload.
func (v *Vault) selects(ctx context.Context, w webhook, pods Workload) (bool, error) {
	if !kube.SelectorMatches(cmp.Or(w.ObjectSelector, &metav1.LabelSelector{}), pods.Template.Labels) {
		return false, nil // the API server rejects an invalid selector
	}
	if selected, known := kube.SelectsNamespace(w.NamespaceSelector, pods.Template.Namespace, nil); known {
		return selected, nil
	}
	namespace, err := v.NamespaceLabels(ctx, pods.Template.Namespace)
	selected, _ := kube.SelectsNamespace(w.NamespaceSelector, pods.Template.Namespace, namespace)
	return selected, err
}

// backendOf returns the workload that serves a webhook. Its name is empty unless there is exactly one Deployment.
func (v *Vault) backendOf(ctx context.Context, w webhook) (Workload, error) {
	ref := w.ClientConfig.Service
	service, err := v.Client.CoreV1().Services(ref.Namespace).Get(ctx, ref.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) { // OPS-25 reports that in a cluster
		return Workload{}, nil
	} else if err != nil {
		return Workload{}, fmt.Errorf("reading Service %s/%s: %w", ref.Namespace, ref.Name, err)
	}
	var found []Workload
	deployments := v.Client.AppsV1().Deployments(ref.Namespace)
	_, err = walk.List(ctx, "Deployments", deployments.List, metav1.ListOptions{}, func(d *appsv1.Deployment) error {
		if kube.ServiceSelects(service, d.Spec.Template.Labels) {
			d.Spec.Template.Namespace = ref.Namespace
			found = append(found, Workload{"Deployment " + ref.Namespace + "/" + d.Name, d.Spec.Template})
		}
		return nil
	})
	if err != nil || len(found) != 1 {
		return Workload{}, err
	}
	return found[0], nil
}

// injectorDeadlock describes an injector that its own webhook keeps from starting, or returns "".
func (v *Vault) injectorDeadlock(ctx context.Context, w webhook) (string, error) {
	if !w.guardsPods() {
		return "", nil
	}
	backend, err := v.backendOf(ctx, w)
	if backend.Name == "" {
		return "", err
	}
	if own, err := v.selects(ctx, w, backend); !own {
		return "", err
	}
	template, err := v.Template(ctx)
	if err != nil {
		return "", err
	}
	template.Namespace = v.Namespace
	blocked := "any pod that it selects"
	vault, err := v.selects(ctx, w, Workload{Template: template})
	if vault {
		blocked = "Vault's pods"
	}
	return selfSelection(w, backend, blocked), err
}

func selfSelection(w webhook, backend Workload, blocked string) string {
	return fmt.Sprintf("%s has failurePolicy Fail and selects the pods of %s, which serve it: once they have all stopped, "+
		"neither they nor %s can be created", w, backend.Name, blocked)
}

// Deadlock is a cycle through a webhook.
type Deadlock struct {
	// Webhook is the name of its configuration.
	Webhook, Text string
	// Certain is false if a Secret that outlives an outage of Vault breaks the cycle.
	Certain bool
}

// Deadlocks returns the webhooks that must admit one of the workloads, although their own pods cannot start without the
// webhook or without this Vault.
func (v *Vault) Deadlocks(ctx context.Context, workloads []Workload) (found []Deadlock, _ error) {
	var hooks []webhook
	admission := v.Client.AdmissionregistrationV1()
	_, mutatingErr := walk.List(ctx, "MutatingWebhookConfigurations", admission.MutatingWebhookConfigurations().List, metav1.ListOptions{},
		func(config *admissionv1.MutatingWebhookConfiguration) error {
			for _, hook := range config.Webhooks {
				hooks = append(hooks, mutating(config, hook))
			}
			return nil
		})
	_, err := walk.List(ctx, "ValidatingWebhookConfigurations", admission.ValidatingWebhookConfigurations().List, metav1.ListOptions{},
		func(config *admissionv1.ValidatingWebhookConfiguration) error {
			for _, hook := range config.Webhooks {
				hooks = append(hooks, webhook{hook, "ValidatingWebhookConfiguration", config.Name})
			}
			return nil
		})
	errs := []error{mutatingErr, err}
	for _, w := range slices.DeleteFunc(hooks, func(w webhook) bool { return !w.guardsPods() }) {
		i := slices.IndexFunc(workloads, func(pods Workload) bool {
			selected, err := v.selects(ctx, w, pods)
			errs = append(errs, err)
			return selected
		})
		if i < 0 {
			continue
		}
		deadlock, err := v.deadlockOf(ctx, w, "the pods of "+workloads[i].Name)
		errs = append(errs, err)
		if deadlock.Text != "" {
			found = append(found, deadlock)
		}
	}
	return found, errors.Join(errs...)
}

// deadlockOf evaluates the backend of a webhook. blocked names the pods that depend on it.
func (v *Vault) deadlockOf(ctx context.Context, w webhook, blocked string) (Deadlock, error) {
	backend, err := v.backendOf(ctx, w)
	if backend.Name == "" {
		return Deadlock{}, err
	}
	own, err := v.selects(ctx, w, backend)
	if own {
		return Deadlock{w.configuration, selfSelection(w, backend, blocked), true}, err
	}
	deliveries, deliveryErr := v.DeliveriesTo(ctx, backend.Template, podspec.SecretNames(backend.Template.Spec))
	if len(deliveries) == 0 {
		return Deadlock{}, errors.Join(err, deliveryErr)
	}
	d := deliveries[0]
	text := fmt.Sprintf("%s has failurePolicy Fail and must admit %s, but %s gets %s for %s, which serves it, from this Vault: "+
		"in this cycle, neither can start once both have stopped", w, blocked, d.By, d.What, backend.Name)
	return Deadlock{w.configuration, text, d.AtEveryStart}, errors.Join(err, deliveryErr)
}
