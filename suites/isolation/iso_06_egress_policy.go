package isolation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

const (
	// kubeletPort is open on every node, and Vault does not need it.
	kubeletPort = 10250
	// httpsPort is used by Google Secret Manager, and is also the likely port for exfiltration.
	httpsPort = 443
	httpPort  = 80
	dnsPort   = 53
	ntpPort   = 123
	// hostPort is the port on which this check's control pod listens.
	hostPort = 8080

	custodyConfig       = "vault-custody" // the ConfigMap with the key store's address
	googleCustody       = "secretmanager.googleapis.com"
	dnsNamespace        = metav1.NamespaceSystem
	dnsLabel            = "k8s-app=kube-dns"
	apiService          = "kubernetes" // exists in the default namespace of every cluster
	maxKubeletEndpoints = 3
)

var iso06 = conformance.Check{
	ID: "ISO-06", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods,
	Title:     "Vault can reach only the services that it needs",
	Profiles:  conformance.ProfileSmoke,
	Assertion: "a Vault pod can reach only its peers, the API server, the key store and its metadata server, the seal's KMS, tenants' API servers, DNS and NTP",
	Source:    "HashiCorp production hardening, \"Firewall traffic\"",
	Observe: "opens TCP connections from a test pod under the same network policies as the Vault pods. Connections to the API server and the key store must succeed, " +
		"as must those to both ports of the Vault pods, unless the policies allow them for the Vault pods but not for the test pod; DNS may be allowed over UDP only. " +
		"Connections to a pod in another namespace, to kubelets and (once) to an external host must fail; as a control, a pod in another namespace tries them too. " +
		"The external host is a vaultproof listener next to the kind cluster, or the outside setting of the target file; without one, no external connection is attempted. " +
		"The NetworkPolicies for the Vault pods are always read: they must not allow egress to the entire internet, except HTTPS for a cloud KMS seal",
	Timeout:  2*probePodTimeout + conformance.DefaultTimeout,
	Duration: 24 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "The Vault pods can connect to destinations that they do not need",
		Impact:  "An attacker who compromises a Vault pod can exfiltrate secrets.",
		Fix: "Secrets engines, auth methods and audit devices fail as soon as the policy blocks their servers, so " +
			"list those first. Then allow egress only to them, the other Vault pods, DNS, the API server, the " +
			"storage and the key store or KMS. The pods need both ports 8200 and 8201 between them, to join the " +
			"cluster and for Raft.",
	},
}

var _ = conformance.Assert(iso06, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := requireProbePermissions(ctx, r); err != nil {
		return err
	}
	r.By("reading the NetworkPolicies and the endpoints that Vault needs")
	s := conformance.Observe(readPolicyContext(ctx, r.Target))
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	traits := conformance.Observe(r.Target.Traits(ctx))
	needed := conformance.Observe(requiredEndpoints(ctx, r.Target, pods, traits))
	rules := conformance.Observe(s.around.egressOf(s.template.Labels))
	if needsAnyHTTPS(traits.Seal, s.template.Spec) {
		rules.spared = []protocolPort{{corev1.ProtocolTCP, httpsPort}}
		r.Omit("HTTPS egress, which the %s seal needs unless it has a private endpoint", traits.Seal)
	}
	for _, e := range needed {
		g.Expect(e.address).NotTo(Equal(r.Target.Outside),
			r.Inconclusive("the external host %s is %s, which Vault needs: set outside in the target file to a different host", r.Target.Outside, e.to))
	}

	r.By("connecting from a test pod under Vault's policies, and from a control pod")
	p := conformance.Observe(newProbeSet(ctx, r))
	host := conformance.Observe(p.host(ctx, []int32{hostPort}))
	probePods := egressProbes(r.Target.Namespace, p.away, s.like, needed, host, forbidden(r.Target.Outside, pods, rules.spared))
	connections := excludeOwnNode(conformance.Observe(p.visit(ctx, probePods)))
	for _, f := range unproved(connections) {
		r.Note("%s (%s) is also unreachable from the control pod (%s), so it cannot show that Vault's egress is restricted", f.to, f.address, f.Error)
		r.Omit("%s, which the control pod cannot reach either", f.to)
	}
	r.Measure("connections_shut_total", float64(count(connections, expectBlocked)))
	r.Measure("connections_open_total", float64(count(connections, open)))
	r.Measure("connections_outside_total", float64(connectionsTo(r.Target.Outside, connections)))

	r.By("comparing the connections with the policies")
	blocked := r.Intercept(ctx, func(g Gomega) {
		g.Expect(connections).To(reachRequiredEndpoints(r, s.around, rules, s.template.Labels, declared(s.template.Spec)))
	})
	if !slices.ContainsFunc(connections, func(f found) bool { return f.to == "DNS" && f.Open }) { // the test pod tries only TCP
		blocked = errors.Join(blocked, egressRules(conformance.Observe(s.around.rulesOf(s.template.Labels, networkingv1.PolicyTypeEgress))).checkDNS(r.Target.Namespace, s.template.Spec, traits))
	}
	tooOpen := s.around.unlessNoPolicy(s.template.Labels, openEgress)
	reached := r.Proven(tooOpen.Wrap("", r.Intercept(ctx, func(g Gomega) { g.Expect(connections).To(blockForbiddenEndpoints(s.guard)) })))
	if err := errors.Join(conformance.Observe(unlessOthersOpen(ctx, r, blocked)), reached); err != nil {
		return err
	}
	if err := r.Intercept(ctx, func(g Gomega) { g.Expect(rules).To(blockInternet(r, connections)) }); err != nil {
		return r.Proven(tooOpen.Wrap("", err))
	}
	g.Expect(connections).To(beConclusive(r))
	if exceptions := egressExceptions(rules, connections, r.Target.Outside); exceptions != "" {
		r.PassesAs("%s%s", r.Check.Title, exceptions)
	}
	return nil
})

// egressExceptions returns what the title of a pass must add to be true.
func egressExceptions(written egress, all []found, outside string) (text string) {
	if len(written.spared) > 0 {
		text += ", and possibly any host over HTTPS"
	}
	switch {
	case !provenBlocked(all, outside):
		text += ", according to its NetworkPolicies"
	case written.toInternet() != "" || len(unproved(all)) > 0:
		text += ", among the destinations that could be tested"
	}
	return text
}

// provenBlocked reports whether the control pod reached an address that the test pod must not reach.
func provenBlocked(all []found, address string) bool {
	return slices.ContainsFunc(all, func(f found) bool { return f.address == address && f.want == expectBlocked && provedBy(all, f) })
}

var _ = conformance.Lint(iso06, conformance.Static{
	Body: ofPolicies(staticEgress), BeforeRestart: egressBeforeRestart, Remaining: policiesEnforced, Settings: []string{"egress"},
})

func staticEgress(ctx context.Context, r *conformance.Case, s podSelectors, template corev1.PodTemplateSpec) error {
	written, err := s.egressOf(template.Labels)
	if err != nil {
		return err
	}
	if r.Traits.Seal == "" || needsAnyHTTPS(r.Traits.Seal, template.Spec) {
		written.spared = []protocolPort{{corev1.ProtocolTCP, httpsPort}}
	}
	_, open := evaluateEgress(r, written, nil, "")
	if cause := s.unlessNoPolicy(template.Labels, openEgress); cause == noPolicy {
		open = cause.Wrap("", open)
	} else {
		open = cause.WithEach(written.internetPorts()...).Wrap("", open)
	}
	return errors.Join(requiredTraffic(ctx, r, s, template), staticInjectors(ctx, r, s), open)
}

func egressBeforeRestart(ctx context.Context, r *conformance.Case) error {
	t := r.Target
	policies := conformance.Observe(t.Client.NetworkingV1().NetworkPolicies(t.Namespace).List(ctx, metav1.ListOptions{}))
	s := podSelectors{policies: policies.Items, namespace: conformance.Observe(t.NamespaceLabels(ctx, t.Namespace))}
	return unlessForeignPolicies(ctx, r, requiredTraffic(ctx, r, s, conformance.Observe(t.Template(ctx))))
}

// requiredTraffic verifies that the policies allow what a starting Vault needs.
func requiredTraffic(ctx context.Context, r *conformance.Case, s podSelectors, template corev1.PodTemplateSpec) error {
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	rules := egressRules(conformance.Observe(s.rulesOf(template.Labels, networkingv1.PolicyTypeEgress)))
	return errors.Join(
		rules.checkDNS(r.Target.Namespace, template.Spec, r.Traits), rules.checkDestinations(ctx, r, start, template.Labels),
		staticPeers(r, s, template),
	)
}

// staticPeers verifies that the policies allow the traffic between the Vault pods.
func staticPeers(r *conformance.Case, s podSelectors, template corev1.PodTemplateSpec) error {
	if r.Target.Replicas < 2 {
		return nil
	}
	// Any ipBlock may be the pod network, and a label with the namespace's name as its value may be set elsewhere, so
	// neither proves a blocked peer.
	for _, p := range s.policies {
		for _, rule := range slices.Concat(kube.NetworkRules(p, networkingv1.PolicyTypeIngress), kube.NetworkRules(p, networkingv1.PolicyTypeEgress)) {
			for i := range rule.Peers {
				if peer := &rule.Peers[i]; peer.IPBlock != nil {
					*peer = networkingv1.NetworkPolicyPeer{}
				} else if peer.NamespaceSelector != nil {
					maps.DeleteFunc(peer.NamespaceSelector.MatchLabels, func(_, value string) bool { return value == r.Target.Namespace })
				}
			}
		}
	}
	port := int32(r.Target.ClusterPort(nil))
	meet, err := s.canConnect(template.Labels, template.Labels, netip.Addr{}, port, declared(template.Spec))
	if err == nil && !meet {
		return blockedClusterPort.Errorf("", "the NetworkPolicies block the Vault pods from reaching port %d of each other, without which standbys can neither follow the active pod nor forward requests to it", port)
	}
	port = int32(r.Target.Port())
	if err == nil && r.Traits.Storage == "raft" {
		meet, err = s.canConnect(template.Labels, template.Labels, netip.Addr{}, port, declared(template.Spec))
		if err == nil && !meet {
			return blockedJoin.Errorf("", "the NetworkPolicies block the Vault pods from reaching port %d of each other, without which a new pod cannot join the Raft cluster", port)
		}
	}
	return err
}

// cloudSeals are the seal types that use a KMS on the internet.
var cloudSeals = []string{"alicloudkms", "awskms", "azurekeyvault", "gcpckms", "ocikms"}

// blockInternet is the matcher for evaluateEgress, which lint also uses.
func blockInternet(r *conformance.Case, connections []found) OmegaMatcher {
	return conformance.Matcher(func(rules egress) error {
		note, err := evaluateEgress(r, rules, connections, r.Target.Outside)
		if note != "" {
			r.Note("%s", note)
		}
		return err
	})
}

// evaluateEgress determines from the policy specs whether a Vault pod can reach the internet, when no probe pod did.
// The tested host may have a private address, which policies that allow the internet often exclude. Such policies pass
// only if a connection that they allow was observed to be blocked. note is additional information for the report.
func evaluateEgress(r *conformance.Case, written egress, all []found, place string) (note string, err error) {
	tried := provenBlocked(all, place)
	way := written.toInternet()
	other, guarded := written.contradicted(all)
	switch {
	case way == "" && tried:
		return "", nil
	case way == "":
		return "no external connection could be tested: the result is based on reading the NetworkPolicies, which block internet egress", nil
	case tried && written.leavesOpen(place):
		return fmt.Sprintf("%s, but the connection to %s is blocked: something other than NetworkPolicies also restricts egress", way, place), nil
	case guarded:
		return "", r.Inconclusive("%s, but the connection to %s (%s) is blocked, so something other than NetworkPolicies also restricts egress: "+
			"to test it, set outside in the --target file to an external host that the policies allow", way, other.to, other.address)
	}
	return "", fmt.Errorf("%s, want only the Raft peers (ports 8200 and 8201), the API server, the key store, DNS and NTP; this result is based on reading the NetworkPolicies", way)
}

// connectionsTo counts the connection attempts to an address by all probe pods.
func connectionsTo(address string, all []found) (n int) {
	for _, f := range all {
		if f.address == address {
			n += f.Attempts
		}
	}
	return n
}

// egressProbes returns a probe pod under Vault's policies and a control pod outside them. The first must not reach the
// forbidden endpoints that the second reaches.
func egressProbes(namespace, away string, like map[string]string, needed []endpoint, host string, far []endpoint) []probePod {
	other := endpointAt("a pod in namespace "+away, host, hostPort, expectBlocked)
	first, again := twice(needed)
	inside := probePod{
		role: "insider", namespace: namespace, labels: like, endpoints: slices.Concat(first, far, []endpoint{other}, again),
		who: fmt.Sprintf("a pod with Vault's labels (%s) in namespace %s", labels.Set(like), namespace),
	}
	inside.endpoints = append(inside.endpoints, decoyAt(host))
	outside := probePod{role: "outsider", namespace: away, who: "a pod without labels in namespace " + away}
	other.want = open // shows that the network works
	outside.endpoints = append(outside.endpoints, other, decoyAt(host))
	for _, d := range far {
		d.want, d.once = try, false // it may be unreachable for every pod
		outside.endpoints = append(outside.endpoints, d)
	}
	return []probePod{inside, outside}
}

// twice schedules a second attempt for each endpoint that Vault requires, and that attempt decides the result. The
// network plugin may take seconds to apply policies to a new pod, and allows everything until then. The second
// attempt follows those that were observed to be blocked.
func twice(needed []endpoint) (first, again []endpoint) {
	for _, d := range needed {
		if d.without != "" {
			second := d
			second.want = try
			again = append(again, second)
			d.without = ""
		}
		first = append(first, d)
	}
	return first, again
}

// forbidden returns the endpoints outside the pod network that must be blocked: the kubelets and, unless it is unset
// or its port is spared, the external host.
func forbidden(outside string, vault []corev1.Pod, spared []protocolPort) []endpoint {
	endpoints := kubelets(vault)
	_, port, _ := net.SplitHostPort(outside)
	if outside != "" && !slices.ContainsFunc(spared, func(p protocolPort) bool { return strconv.Itoa(int(p.port)) == port }) {
		endpoints = append(endpoints, endpoint{to: "an external host", address: outside, want: expectBlocked, once: true})
	}
	return endpoints
}

// kubelets returns the kubelet endpoints of nodes that run Vault pods.
func kubelets(vault []corev1.Pod) []endpoint {
	var endpoints []endpoint
	for _, p := range vault {
		d := endpointAt("the kubelet of node "+p.Spec.NodeName, p.Status.HostIP, kubeletPort, expectBlocked)
		if p.Status.HostIP != "" && len(endpoints) < maxKubeletEndpoints && !slices.ContainsFunc(endpoints, func(other endpoint) bool { return other.address == d.address }) {
			endpoints = append(endpoints, d)
		}
	}
	return endpoints
}

// excludeOwnNode drops the results for a probe pod's own node, which Kubernetes lets every pod reach regardless of
// policies.
func excludeOwnNode(all []found) []found {
	return slices.DeleteFunc(slices.Clone(all), func(f found) bool {
		host, _, err := net.SplitHostPort(f.address)
		return err == nil && host == f.on
	})
}

// unproved returns the endpoints that must be blocked but that the control pod could not reach either.
func unproved(all []found) []found {
	return slices.DeleteFunc(slices.Clone(all), func(f found) bool {
		return f.want != try || f.Open || !slices.ContainsFunc(all, func(other found) bool { return other.want == expectBlocked && other.address == f.address })
	})
}

// needsAnyHTTPS reports whether a seal's key service may have any address. The hardened stack, whose container has
// this variable, reaches Cloud KMS at the addresses of its key store.
func needsAnyHTTPS(seal string, pod corev1.PodSpec) bool {
	return slices.Contains(cloudSeals, seal) && !slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool {
		return podspec.LiteralVariable(c, podspec.AutoUnsealVariable) != ""
	})
}
