package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/wait"
)

// ownPolicy is the name of the NetworkPolicy that isolates the copies.
const ownPolicy = "shut"

// errForeignPolicy means that another NetworkPolicy allows egress. The rules of all policies add up, and no probe can
// cover every address that they may allow.
var errForeignPolicy = errors.New("other NetworkPolicies allow egress from the copy")

var copyPods = metav1.LabelSelector{MatchLabels: map[string]string{roleLabel: roleCopy}}

func (p *copyNamespace) createPolicy(ctx context.Context, name string, spec networkingv1.NetworkPolicySpec) error {
	policy := &networkingv1.NetworkPolicy{ObjectMeta: p.meta(name), Spec: spec}
	_, err := p.t.Client.NetworkingV1().NetworkPolicies(p.name).Create(ctx, policy, metav1.CreateOptions{})
	return err
}

// isolate allows the copies to connect only to each other, the stand-ins and the key service. They cannot reach DNS.
func (p *copyNamespace) isolate(ctx context.Context) error {
	peers := []networkingv1.NetworkPolicyPeer{{PodSelector: &copyPods}}
	egress := []networkingv1.NetworkPolicyEgressRule{{To: peers}, {To: []networkingv1.NetworkPolicyPeer{{PodSelector: &standInPods}}}}
	if p.seal != nil {
		egress = append(egress, p.seal.service.rule)
	}
	return p.createPolicy(ctx, ownPolicy, networkingv1.NetworkPolicySpec{
		PodSelector: copyPods,
		PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress},
		Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: peers}},
		Egress:      egress,
	})
}

// checkPolicies returns errForeignPolicy if a policy other than ours allows egress from a pod of the copy.
func (c *copies) checkPolicies(ctx context.Context) error {
	all, err := c.t.Client.NetworkingV1().NetworkPolicies(c.name).List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("listing the NetworkPolicies in namespace %s: %w", c.name, err)
	}
	for _, policy := range all.Items {
		if policy.Name == ownPolicy || len(policy.Spec.Egress) == 0 || !slices.Contains(policy.Spec.PolicyTypes, networkingv1.PolicyTypeEgress) {
			continue
		}
		selector, invalid := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector)
		for _, pod := range c.pods {
			if invalid != nil || selector.Matches(labels.Set(pod.Labels)) {
				return fmt.Errorf("%w: exclude namespaces with the label %s from the tool that creates NetworkPolicy %s", errForeignPolicy, roleLabel, policy.Name)
			}
		}
	}
	return nil
}

// whileIsolated calls do, and interrupts it if a policy that allows egress appears.
func (c *copies) whileIsolated(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go wait.UntilWithContext(ctx, func(ctx context.Context) {
		if err := c.checkPolicies(ctx); errors.Is(err, errForeignPolicy) {
			cancel(err)
		}
	}, time.Second)
	err := do(ctx)
	if cause := context.Cause(ctx); errors.Is(cause, errForeignPolicy) {
		return fmt.Errorf("the copy was deleted because its isolation ended while it ran; check whether it revoked any credentials: %w", cause)
	}
	return err
}
