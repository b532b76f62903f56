package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/testpod"
)

// podSelectors holds the objects in Vault's namespace that select pods by label.
type podSelectors struct {
	policies []networkingv1.NetworkPolicy
	services []corev1.Service
	budgets  []policyv1.PodDisruptionBudget
	own      labels.Selector // the StatefulSet's selector
	// active is the label of the active pod.
	active string
	// namespace has the labels of Vault's namespace.
	namespace labels.Set
}

func survey(ctx context.Context, t *target.Target) (podSelectors, error) {
	traits, err := t.Traits(ctx)
	if err != nil {
		return podSelectors{}, err
	}
	s := podSelectors{own: t.Selector, active: cmp.Or(traits.ActiveLabel, target.ActiveLabel)}
	policies, err := t.Client.NetworkingV1().NetworkPolicies(t.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return s, fmt.Errorf("listing the NetworkPolicies of namespace %s: %w", t.Namespace, err)
	}
	services, err := t.Services(ctx)
	if err != nil {
		return s, err
	}
	budgets, err := t.Client.PolicyV1().PodDisruptionBudgets(t.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return s, fmt.Errorf("listing the PodDisruptionBudgets of namespace %s: %w", t.Namespace, err)
	}
	s.policies, s.services, s.budgets = policies.Items, services, budgets.Items
	namespace, err := t.Client.CoreV1().Namespaces().Get(ctx, t.Namespace, metav1.GetOptions{})
	if err != nil {
		return s, fmt.Errorf("reading namespace %s: %w", t.Namespace, err)
	}
	s.namespace = namespace.Labels
	return s, nil
}

// over returns the policies that select a pod with these labels.
func (s podSelectors) over(pod labels.Set) ([]networkingv1.NetworkPolicy, error) {
	var chosen []networkingv1.NetworkPolicy
	for _, p := range s.policies {
		selector, err := metav1.LabelSelectorAsSelector(&p.Spec.PodSelector)
		if err != nil {
			return nil, fmt.Errorf("reading the selector of NetworkPolicy %s: %w", p.Name, err)
		}
		if selector.Matches(pod) {
			chosen = append(chosen, p)
		}
	}
	return chosen, nil
}

// restricting returns the policies that restrict one direction for a pod with these labels.
func (s podSelectors) restricting(pod labels.Set, direction networkingv1.PolicyType) ([]networkingv1.NetworkPolicy, error) {
	policies, err := s.over(pod)
	unrestricted := func(p networkingv1.NetworkPolicy) bool { return !kube.PolicyRestricts(p, direction) }
	return slices.DeleteFunc(policies, unrestricted), err
}

// welcomes reports whether a policy that selects pod allows ingress based on a probe pod's labels.
func (s podSelectors) welcomes(pod, probePod labels.Set) (bool, error) {
	chosen, err := s.over(pod)
	if err != nil {
		return false, err
	}
	for _, p := range chosen {
		for _, rule := range p.Spec.Ingress {
			for _, from := range rule.From {
				meant, err := allowsByLabel(from, probePod)
				if err != nil {
					return false, fmt.Errorf("reading the ingress rules of NetworkPolicy %s: %w", p.Name, err)
				}
				if meant {
					return true, nil
				}
			}
		}
	}
	return false, nil
}

// describe lists, for messages, the policies that select a pod with these labels and when they were created.
func (s podSelectors) describe(pod labels.Set) (string, error) {
	chosen, err := s.over(pod)
	if err != nil {
		return "", err
	}
	if len(chosen) == 0 {
		return fmt.Sprintf("none of the %d NetworkPolicies in the namespace selects the Vault pods", len(s.policies)), nil
	}
	var words []string
	for _, p := range chosen {
		words = append(words, fmt.Sprintf("%s (created %s)", p.Name, p.CreationTimestamp.UTC().Format(time.RFC3339)))
	}
	slices.Sort(words)
	return "the NetworkPolicies that select the Vault pods are " + strings.Join(words, ", "), nil
}

// selectedBy names an object that would treat a pod with these labels as a Vault pod, or returns "".
func (s podSelectors) selectedBy(pod labels.Set) string {
	if s.own.Matches(pod) {
		return "the StatefulSet"
	}
	for _, service := range s.services {
		// Vault could set the active label later.
		selector := labels.Set(maps.Clone(service.Spec.Selector))
		delete(selector, s.active)
		if len(selector) > 0 && labels.SelectorFromSet(selector).Matches(pod) {
			return "Service " + service.Name
		}
	}
	for _, b := range s.budgets {
		if kube.SelectorMatches(b.Spec.Selector, pod) {
			return "PodDisruptionBudget " + b.Name
		}
	}
	return ""
}

// standIn returns the template's labels with one removed, such that the same network policies select a test pod, but no
// Service, PodDisruptionBudget or StatefulSet does.
func (s podSelectors) standIn(vault labels.Set) (labels.Set, error) {
	want, err := s.over(vault)
	if err != nil {
		return nil, err
	}
	keys := slices.Sorted(maps.Keys(vault))
	// Try the instance label first: Services usually select on it, but network policies rarely do.
	if at := slices.Index(keys, testpod.InstanceLabel); at > 0 {
		keys = slices.Concat([]string{testpod.InstanceLabel}, keys[:at], keys[at+1:])
	}
	var why []string
	for _, key := range keys {
		candidate := maps.Clone(vault)
		delete(candidate, key)
		if selectedBy := s.selectedBy(candidate); selectedBy != "" {
			why = append(why, fmt.Sprintf("without label %s it would still be selected by %s", key, selectedBy))
			continue
		}
		got, err := s.over(candidate)
		if err != nil {
			return nil, err
		}
		if !slices.EqualFunc(got, want, func(a, b networkingv1.NetworkPolicy) bool { return a.Name == b.Name }) {
			why = append(why, fmt.Sprintf("without label %s different NetworkPolicies apply to it", key))
			continue
		}
		return candidate, nil
	}
	if len(why) == 0 {
		return nil, errors.New("cannot create a test pod under Vault's network policies: the Vault pods have no labels")
	}
	return nil, fmt.Errorf("cannot create a test pod under Vault's network policies: %s", strings.Join(why, "; "))
}

// rulesOf returns the rules that apply to a pod. If no policy restricts the direction, one rule allows everything.
func (s podSelectors) rulesOf(pod labels.Set, direction networkingv1.PolicyType) (rules []kube.NetworkRule, _ error) {
	policies, err := s.restricting(pod, direction)
	if len(policies) == 0 {
		return []kube.NetworkRule{{}}, err
	}
	for _, p := range policies {
		rules = append(rules, kube.NetworkRules(p, direction)...)
	}
	return rules, err
}

// canConnect reports whether the policy specs allow one pod in Vault's namespace to connect to a port of another, whose
// address is at. Both egress and ingress must be allowed.
func (s podSelectors) canConnect(from, to labels.Set, at netip.Addr, port int32, declared []corev1.ContainerPort) (bool, error) {
	client := kube.NetworkPod{Labels: from, NamespaceLabels: s.namespace, Address: at, Policies: s.policies}
	server := client
	server.Labels, server.Ports = to, declared
	egress, ingress, err := kube.BlockingPolicies(client, server, port)
	return len(egress)+len(ingress) == 0, err
}

// policyContext is the environment in which a network policy check runs its probe pods.
type policyContext struct {
	template corev1.PodTemplateSpec // the Vault pods' template
	guard    string                 // describes their policies, for messages
	like     labels.Set             // labels with which the same policies select a probe pod
	around   podSelectors
}

// applicableProbes drops the labeled probe pods whose labels no policy allows, and describes them in left. The Vault's
// real clients may use other labels, which are unknown.
func (s policyContext) applicableProbes(probePods []probePod) (some []probePod, left []string, err error) {
	for _, g := range probePods {
		if len(g.labels) == 0 {
			some = append(some, g)
			continue
		}
		welcome, err := s.around.welcomes(s.template.Labels, g.labels)
		if err != nil {
			return nil, nil, err
		}
		if welcome {
			some = append(some, g)
		} else {
			left = append(left, g.who)
		}
	}
	return some, left, nil
}

// readPolicyContext reads the pod template and the policies in Vault's namespace.
func readPolicyContext(ctx context.Context, t *target.Target) (s policyContext, err error) {
	if s.template, err = t.Template(ctx); err != nil {
		return s, err
	}
	if s.around, err = survey(ctx, t); err != nil {
		return s, err
	}
	if s.guard, err = s.around.describe(s.template.Labels); err != nil {
		return s, err
	}
	s.like, err = s.around.standIn(s.template.Labels)
	return s, err
}
