package isolation

import (
	"context"
	"errors"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

var blockedInjector = conformance.Cause{
	ID: "injector-traffic-blocked", Risk: conformance.RiskOutage,
	Problem: "The NetworkPolicies block traffic that the agent injector needs",
	Fix:     "Add a NetworkPolicy for the injector's pods that allows ingress to the webhook's port, and egress to the API server.",
}

const defaultInjectorPort = 8080

// staticInjectors reports policies, such as a default deny, that separate an agent injector in Vault's namespace from
// the API server. The server's address is unknown, so any peer outside the namespace may be it.
func staticInjectors(ctx context.Context, r *conformance.Case, s podSelectors) error {
	outside := func(peer networkingv1.NetworkPolicyPeer) bool {
		return peer.IPBlock != nil || peer.NamespaceSelector != nil
	}
	notDNS := func(p networkingv1.NetworkPolicyPort) bool {
		first, last, _ := span(p)
		return protocolOf(p) == corev1.ProtocolTCP && (first != dnsPort || last != dnsPort)
	}
	var errs []error
	for _, d := range conformance.Observe(r.Target.Client.AppsV1().Deployments(r.Target.Namespace).List(ctx, metav1.ListOptions{})).Items {
		pod := d.Spec.Template
		settings := injectorSettings(pod.Spec)
		if len(settings) == 0 || pod.Spec.HostNetwork || r.Traits.Mesh != "" {
			continue
		}
		check := func(direction networkingv1.PolicyType, port func(networkingv1.NetworkPolicyPort) bool, effect string) {
			if egressRules(conformance.Observe(s.rulesOf(pod.Labels, direction))).allow(outside, port) {
				return
			}
			policies := conformance.Observe(s.restricting(pod.Labels, direction))
			errs = append(errs, blockedInjector.Of(strings.ToLower(string(direction))).Errorf("Deployment "+d.Name,
				"NetworkPolicy %s selects the pods of Deployment %s, and no rule allows %s: "+
					"new pods start without their secrets, or are rejected with failurePolicy Fail", policies[0].Name, d.Name, effect))
		}
		listen := settings["LISTEN"]
		port, err := strconv.ParseUint(listen[strings.LastIndex(listen, ":")+1:], 10, 16)
		if err != nil {
			port = defaultInjectorPort
		}
		check(networkingv1.PolicyTypeIngress, tcpPort(int32(port)),
			"the API server to call the webhook on port "+strconv.Itoa(int(port)))
		if settings["TLS_AUTO"] != "" {
			check(networkingv1.PolicyTypeEgress, notDNS, "egress to the API server, where the injector stores its CA")
		}
	}
	return errors.Join(errs...)
}

// injectorSettings returns the variables that configure an injector, without their prefix.
func injectorSettings(spec corev1.PodSpec) map[string]string {
	settings := map[string]string{}
	for _, c := range spec.Containers {
		for _, variable := range c.Env {
			if name, found := strings.CutPrefix(variable.Name, "AGENT_INJECT_"); found {
				settings[name] = variable.Value
			}
		}
	}
	return settings
}
