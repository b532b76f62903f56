package isolation

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

const policiesEnforced = "whether the CNI enforces the policies"

var (
	_ = conformance.Lint(iso05, conformance.Static{Body: ofPolicies(staticIngress), Remaining: policiesEnforced, Settings: []string{"ingress"}})
	_ = conformance.Lint(iso06, conformance.Static{Body: ofPolicies(staticEgress), Remaining: policiesEnforced, Settings: []string{"egress"}})
)

// ofPolicies evaluates the NetworkPolicies as they are written. Their result is void if a CNI's own policies apply too.
func ofPolicies(evaluate func(*conformance.Case, surroundings, corev1.PodTemplateSpec) error) func(context.Context, *conformance.Case) error {
	return func(ctx context.Context, r *conformance.Case) error {
		template, err := r.Target.Template(ctx)
		if err != nil {
			return r.ObservationError(err)
		}
		around, err := survey(ctx, r.Target)
		if err != nil {
			return r.ObservationError(err)
		}
		finding := evaluate(r, around, template)
		if finding == nil {
			return nil
		}
		foreign, err := foreignPolicy(ctx, r.Target.Client, r.Target.Namespace)
		if err != nil {
			return r.ObservationError(err)
		}
		if foreign != "" || hasGroup(r, "projectcalico.org") { // the group that manifests use, unlike the one that stores them
			return r.Skip("the manifests contain network policies of Cilium, Calico or the administrator, which only a cluster can evaluate")
		}
		return finding
	}
}

func staticIngress(r *conformance.Case, s surroundings, template corev1.PodTemplateSpec) error {
	policies, err := s.over(template.Labels)
	if err != nil {
		return err
	}
	policies = slices.DeleteFunc(policies, func(p networkingv1.NetworkPolicy) bool { return !restricts(p, networkingv1.PolicyTypeIngress) })
	apiPort, clusterPort := int32(r.Target.Port()), int32(r.Target.ClusterPort(nil))
	if len(policies) == 0 {
		return fmt.Errorf("no NetworkPolicy in the manifests restricts ingress to the Vault pods, so every pod can reach ports %d and %d", apiPort, clusterPort)
	}
	for _, p := range policies {
		for _, rule := range peerRules(p, networkingv1.PolicyTypeIngress) {
			// The check on a cluster connects from a pod without labels.
			unlabeled, err := s.anyPeerMatches(rule.peers, labels.Set{}, netip.Addr{})
			if err != nil {
				return fmt.Errorf("NetworkPolicy %s has an invalid ingress rule: %w", p.Name, err)
			}
			for _, port := range []int32{apiPort, clusterPort} {
				if unlabeled && opens(rule.ports, port, declared(template.Spec)) {
					return fmt.Errorf("NetworkPolicy %s allows a pod without labels to connect to port %d of the Vault pods, want only the Vault pods and selected clients (server.networkPolicy.ingress in HashiCorp's chart)", p.Name, port)
				}
			}
		}
	}
	return s.onlyPeersAllowed(template.Labels, clusterPort, declared(template.Spec))
}

func staticEgress(r *conformance.Case, s surroundings, template corev1.PodTemplateSpec) error {
	written, err := s.egressOf(template.Labels)
	if err != nil {
		return err
	}
	if r.Traits.Seal == "" || slices.Contains(cloudSeals, r.Traits.Seal) {
		written.spared = []protocolPort{{corev1.ProtocolTCP, httpsPort}}
	}
	if _, err := evaluateEgress(r, written, nil, ""); err != nil || r.Target.Replicas < 2 {
		return err
	}
	// The namespace may get more labels, and any ipBlock may be the pod network, so neither proves a blocked peer.
	s.namespace = nil
	for _, p := range s.policies {
		for _, rule := range slices.Concat(peerRules(p, networkingv1.PolicyTypeIngress), peerRules(p, networkingv1.PolicyTypeEgress)) {
			for i := range rule.peers {
				if rule.peers[i].IPBlock != nil {
					rule.peers[i] = networkingv1.NetworkPolicyPeer{}
				}
			}
		}
	}
	port := int32(r.Target.ClusterPort(nil))
	meet, err := s.peersCanConnect(template.Labels, netip.Addr{}, port, declared(template.Spec))
	if err == nil && !meet {
		return fmt.Errorf("the NetworkPolicies block the Vault pods from reaching port %d of each other, without which standbys can neither follow the active pod nor forward requests to it", port)
	}
	return err
}
