package isolation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var iso05 = conformance.Check{
	ID: "ISO-05", Area: area, Level: conformance.Must, Concurrency: conformance.OwnPods,
	Title:     "only allowed clients can reach Vault's ports",
	Profiles:  conformance.ProfileSmoke,
	Assertion: "network policies are enforced: only allowed clients reach port 8200, only peers reach 8201, and only peers and the scraper reach the metrics port",
	Source:    "vault-helm values.yaml, server.networkPolicy: off by default, and open to all namespaces when on",
	Observe: "opens a TCP connection and starts a TLS handshake to every port of every Vault pod from test pods outside any service mesh: unlabeled in another namespace, unlabeled in Vault's namespace, " +
		"and labeled as a client, a scraper and a Vault pod. As a control, the same pods connect to the same ports, and to an unused port, of a pod in another namespace. Also reads which other pods the NetworkPolicies allow to reach 8201. Ports set in Vault's configuration replace 8200 and 8201",
	Timeout:  2*probePodTimeout + conformance.DefaultTimeout,
	Duration: 28 * time.Second,
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskSafeguard,
		Problem: "Vault's ports are reachable from pods that do not need them",
		Impact:  "Any pod in the cluster can attempt logins, submit unseal keys and connect to the Raft port.",
		Fix: "The policy immediately blocks every client that it does not select, so first label the namespaces of " +
			"all clients, the ingress controller, monitoring and the unsealer. Then allow those to reach port 8200 " +
			"and the Vault pods to reach 8201, and deny all other ingress.",
		Example: `kind: NetworkPolicy
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: vault}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: vault}}}]
      ports: [{port: 8200}, {port: 8201}]
    - from: [{namespaceSelector: {matchLabels: {vault-client: "true"}}}]
      ports: [{port: 8200}]
    - from: [{namespaceSelector: {}, podSelector: {matchLabels: {vaultproof.dev/client: vault}}}] # for vaultproof failover
      ports: [{port: 8200}]
`,
	},
}

var (
	noPolicy = conformance.Cause{
		ID: "no-network-policy", Legacy: true, Problem: "No NetworkPolicy selects the Vault pods",
		Fix: "A NetworkPolicy immediately blocks all traffic that it does not list. Add policies that allow Vault's " +
			"clients and unsealer, its peers on ports 8200 and 8201, DNS, the API server, the seal, the storage, and " +
			"the servers that its secrets engines, auth methods and audit devices use.",
	}
	openIngress = conformance.Cause{ID: "open-ingress", Legacy: true}
)

var _ = conformance.Assert(iso05, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := requireProbePermissions(ctx, r); err != nil {
		return err
	}
	r.By("reading the NetworkPolicies and Vault's ports")
	s := conformance.Observe(readPolicyContext(ctx, r.Target))
	pods := conformance.Observe(r.Target.Pods(ctx))
	clusterPort := int32(r.Target.ClusterPort(r.Traits.Servers))
	ports := portsOf(s.template.Spec, r.Target, clusterPort)
	vault := conformance.Observe(vaultPorts(pods, ports))

	r.By("starting a control pod that listens on the same ports")
	p := conformance.Observe(newProbeSet(ctx, r))
	host := conformance.Observe(p.host(ctx, ports.hosted()))

	r.By("connecting to every port from test pods")
	probePods, untested, err := s.applicableProbes(ingressProbes(r.Target.Namespace, p.away, s.like, vault, controls(host, p.away, ports)))
	conformance.Prepare(err)
	for _, who := range untested {
		r.Note("%s was not tested: no NetworkPolicy for the Vault pods allows ingress based on those labels", who)
	}
	connections := conformance.Observe(p.visit(ctx, probePods))
	r.Measure("connections_shut_total", float64(count(connections, expectBlocked)))
	r.Measure("connections_open_total", float64(count(connections, open)))
	reached := r.Intercept(ctx, func(g Gomega) { g.Expect(connections).To(blockForbiddenEndpoints(s.guard)) })
	if reached != nil {
		return r.Proven(s.around.unlessNoPolicy(s.template.Labels, openIngress).Wrap("", reached))
	}
	g.Expect(s.around).To(allowOnlyPeers(s.template, clusterPort))
	g.Expect(connections).To(beConclusive(r))
	return nil
})

var _ = conformance.Lint(iso05, conformance.Static{Body: ofPolicies(staticIngress), Remaining: policiesEnforced, Settings: []string{"ingress"}})

func staticIngress(ctx context.Context, r *conformance.Case, s podSelectors, template corev1.PodTemplateSpec) error {
	policies, err := s.restricting(template.Labels, networkingv1.PolicyTypeIngress)
	if err != nil {
		return err
	}
	apiPort, clusterPort := int32(r.Target.Port()), int32(r.Target.ClusterPort(nil))
	if len(policies) == 0 {
		return s.unlessNoPolicy(template.Labels, openIngress).Errorf("", "no NetworkPolicy restricts ingress to the Vault pods, so every pod can reach ports %d and %d", apiPort, clusterPort)
	}
	start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
	for _, client := range start.Neighbors(ctx, r.Target) {
		if allowed, err := s.canConnect(client.Labels, template.Labels, netip.Addr{}, int32(client.Port), declared(template.Spec)); err == nil && !allowed {
			r.Warn("%s connects to port %d of the Vault pods, but no NetworkPolicy allows that for its labels", client.Object, client.Port)
		}
	}
	var errs []error
	for _, p := range policies {
		for _, rule := range kube.NetworkRules(p, networkingv1.PolicyTypeIngress) {
			var open []string
			if len(rule.Peers) == 0 {
				open = []string{"*"}
			}
			for peer := range slices.Chunk(rule.Peers, 1) {
				// The check on a cluster connects from a pod without labels.
				if unlabeled, err := (kube.NetworkPod{NamespaceLabels: s.namespace}).MatchesAny(peer, ""); err != nil {
					return fmt.Errorf("NetworkPolicy %s has an invalid ingress rule: %w", p.Name, err)
				} else if unlabeled {
					open = append(open, peerDetail(peer[0]))
				}
			}
			for _, port := range []int32{apiPort, clusterPort} {
				if len(open) > 0 && kube.OpensPort(rule.Ports, port, declared(template.Spec)) {
					errs = append(errs, openIngress.Of(fmt.Sprint(port)).WithEach(open...).Errorf("NetworkPolicy "+p.Name,
						"NetworkPolicy %s allows a pod without labels to connect to port %d of the Vault pods, want only the Vault pods and selected clients (server.networkPolicy.ingress in HashiCorp's chart)", p.Name, port))
				}
			}
		}
	}
	return errors.Join(append(errs, s.onlyPeersAllowed(template.Labels, clusterPort, declared(template.Spec)))...)
}

// unlessNoPolicy returns the cause for one direction, or the one that both share if no policy selects the Vault pods.
func (s podSelectors) unlessNoPolicy(vault labels.Set, cause conformance.Cause) conformance.Cause {
	if policies, err := s.over(vault); err == nil && len(policies) == 0 {
		return noPolicy
	}
	return cause
}

// declared returns the ports that the pod's containers declare.
func declared(spec corev1.PodSpec) (all []corev1.ContainerPort) {
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		all = append(all, c.Ports...)
	}
	return all
}

// portClass is who may connect to a port of a Vault pod.
type portClass int

const (
	forClients    portClass = iota // clients and peers
	forPeers                       // peers only
	forSpare                       // peers only; may have no listener
	forScrapers                    // metrics scrapers
	forAdditional                  // ports of other containers in the pod, which unrelated pods must not reach
	portClasses
)

// ports has the ports of a Vault pod by their class.
type ports [portClasses][]int32

func (p ports) all() []int32 { return slices.Concat(p[:]...) }

// hosted returns the ports on which a non-root test pod can listen.
func (p ports) hosted() []int32 {
	return slices.DeleteFunc(p.all(), func(port int32) bool { return port < 1024 })
}

// portsOf classifies the ports in the pod template. Peers use clusterPort, the sidecar's ports are for metrics, and
// Vault's other ports, except for the API port, are for peers. HashiCorp's chart also declares 8202, which has no
// listener in the community edition.
func portsOf(spec corev1.PodSpec, t *target.Target, clusterPort int32) ports {
	p := ports{forClients: {int32(t.Port())}, forPeers: {clusterPort}}
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		for _, port := range c.Ports {
			switch {
			case port.Protocol == corev1.ProtocolUDP || slices.Contains(p.all(), port.ContainerPort):
			case c.Name == t.SidecarContainer:
				p[forScrapers] = append(p[forScrapers], port.ContainerPort)
			case c.Name == t.Container:
				p[forSpare] = append(p[forSpare], port.ContainerPort)
			default:
				p[forAdditional] = append(p[forAdditional], port.ContainerPort)
			}
		}
	}
	return p
}

// class returns who may connect to a port.
func (p ports) class(port int32) portClass {
	return portClass(slices.IndexFunc(p[:], func(numbers []int32) bool { return slices.Contains(numbers, port) }))
}

// vaultPort is one port of one Vault pod.
type vaultPort struct {
	endpoint
	class portClass
}

// vaultPorts lists the ports of all Vault pods.
func vaultPorts(pods []corev1.Pod, p ports) ([]vaultPort, error) {
	if len(pods) == 0 {
		return nil, errors.New("there is no Vault pod to connect to")
	}
	var all []vaultPort
	for _, pod := range pods {
		if pod.Status.PodIP == "" {
			return nil, fmt.Errorf("Vault pod %s has no IP address yet", pod.Name)
		}
		for _, port := range p.all() {
			d := endpointAt(fmt.Sprintf("port %d of pod %s", port, pod.Name), pod.Status.PodIP, port, expectBlocked)
			d.pod = pod.Name
			all = append(all, vaultPort{d, p.class(port)})
		}
	}
	return all, nil
}

// controls returns the same ports on a pod that Vault's policies do not select, plus a decoy port on that pod.
func controls(host, away string, p ports) []endpoint {
	endpoints := []endpoint{decoyAt(host)}
	for _, port := range p.hosted() {
		endpoints = append(endpoints, endpointAt(fmt.Sprintf("port %d of a pod in namespace %s", port, away), host, port, open))
	}
	return endpoints
}

// ingressProbes returns the probe pods, each with the port classes that it may reach. Their own egress is
// unrestricted, so that only Vault's ingress policies decide the result.
func ingressProbes(namespace, away string, peer labels.Set, vault []vaultPort, control []endpoint) []probePod {
	endpoints := func(want map[portClass]string) []endpoint {
		all := slices.Clone(control)
		for _, e := range vault {
			d := e.endpoint
			d.want = cmp.Or(want[e.class], expectBlocked)
			all = append(all, d)
		}
		return all
	}
	return []probePod{
		{role: "stranger", namespace: away, endpoints: endpoints(nil), who: "a pod without labels in namespace " + away},
		{role: "neighbour", namespace: namespace, endpoints: endpoints(nil), outbound: true, who: "a pod without labels in namespace " + namespace},
		{
			role: "client", namespace: away, endpoints: endpoints(map[portClass]string{forClients: open}), labels: map[string]string{clientLabel: clientValue},
			who: fmt.Sprintf("a pod labeled %s=%s in namespace %s", clientLabel, clientValue, away),
		},
		{
			role: "scraper", namespace: away, endpoints: endpoints(map[portClass]string{forScrapers: open, forAdditional: try}), labels: map[string]string{scraperLabel: scraperValue},
			who: fmt.Sprintf("a pod labeled %s=%s in namespace %s", scraperLabel, scraperValue, away),
		},
		{
			role: "peer", namespace: namespace, labels: peer, outbound: true,
			// The sidecars of this release query each other, and those of earlier ones do not.
			endpoints: endpoints(map[portClass]string{forClients: open, forPeers: open, forSpare: try, forScrapers: try, forAdditional: try}),
			who:       fmt.Sprintf("a pod with Vault's labels (%s) in namespace %s", peer, namespace),
		},
	}
}
