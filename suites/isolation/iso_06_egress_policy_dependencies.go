package isolation

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var blockedEgress = conformance.Cause{
	ID: "required-traffic-blocked", Risk: conformance.RiskOutage, Blocks: conformance.BlocksRestarts,
	Problem: "The NetworkPolicies block traffic that Vault needs",
	Fix:     "Add a rule for the reported destination to a NetworkPolicy that selects the Vault pods.",
}

var (
	openEgress         = conformance.Cause{ID: "egress-to-internet", Legacy: true}
	blockedClusterPort = conformance.Cause{
		ID: "cluster-port-blocked", Blocks: conformance.BlocksRestarts, Legacy: true, Risk: blockedEgress.Risk,
		Problem: blockedEgress.Problem, Fix: blockedEgress.Fix,
	}

	blockedAPIServer = blockedEgress.Of("api-server")
	// A pod that keeps its data does not join again.
	blockedJoin = conformance.Cause{
		ID: blockedEgress.Of("join").ID, Risk: blockedEgress.Risk, Blocks: conformance.BlocksVolumeReplacement,
		Problem: blockedEgress.Problem, Fix: blockedEgress.Fix,
	}
	// maybeBlocked is only a warning, so it blocks nothing, but a run quotes it if a pod does not return.
	maybeBlocked = conformance.Cause{ID: "traffic-may-be-blocked", Blocks: blockedEgress.Blocks,
		Risk: blockedEgress.Risk, Fix: blockedEgress.Fix}
	blockedKeyStore = blockedEgress.Of("key-store")
)

// egressRules are the rules of the policies that restrict a pod's egress. The evaluations prove only that traffic is
// blocked, because the addresses and labels of the destinations are unknown.
type egressRules []kube.NetworkRule

// allow reports whether a rule has a matching peer and a matching port.
func (rules egressRules) allow(peer func(networkingv1.NetworkPolicyPeer) bool, port func(networkingv1.NetworkPolicyPort) bool) bool {
	return slices.ContainsFunc(rules, func(r kube.NetworkRule) bool {
		return (len(r.Peers) == 0 || slices.ContainsFunc(r.Peers, peer)) && (len(r.Ports) == 0 || slices.ContainsFunc(r.Ports, port))
	})
}

// tcpPort matches the entries that include a TCP port. A named port may have any number.
func tcpPort(port int32) func(networkingv1.NetworkPolicyPort) bool {
	return func(p networkingv1.NetworkPolicyPort) bool {
		first, last, numeric := span(p)
		return protocolOf(p) == corev1.ProtocolTCP && (!numeric || first <= port && port <= last)
	}
}

// checkDNS reports policies that block DNS for a Vault that has peers or a remote seal or storage.
func (rules egressRules) checkDNS(namespace string, spec corev1.PodSpec, traits target.Traits) error {
	var effect string
	switch {
	case traits.Replicas > 1 && traits.Storage == "raft":
		effect = "resolve the names of their peers, so none joins the cluster"
	case traits.Seal == "transit" || slices.Contains(cloudSeals, traits.Seal):
		effect = "resolve the address of the seal, so Vault does not start"
	case !traits.DataInPods():
		effect = "resolve the address of the storage, so Vault does not start"
	default:
		return nil
	}
	if nextstart.MayResolveNames(rules, namespace, spec) {
		return nil
	}
	return blockedEgress.Of("dns").Errorf("", "no egress rule of the NetworkPolicies allows DNS (UDP port 53 in namespace %s): the Vault pods cannot %s", dnsNamespace, effect)
}

// externalPeer matches the peers that can be a server outside the cluster, which a link-local address cannot.
func externalPeer(peer networkingv1.NetworkPolicyPeer) bool {
	if peer.IPBlock == nil {
		return false
	}
	b, err := readBlock(peer.IPBlock)
	return err != nil || !b.cidr.Addr().IsLinkLocalUnicast()
}

func otherNamespace(peer networkingv1.NetworkPolicyPeer) bool {
	return externalPeer(peer) || peer.NamespaceSelector != nil
}

// otherThan matches the peers that can be a server other than a Vault pod.
func otherThan(vault labels.Set) func(networkingv1.NetworkPolicyPeer) bool {
	return func(peer networkingv1.NetworkPolicyPeer) bool {
		ofVault, _ := allowsByLabel(peer, vault) // an invalid selector is no evidence
		return otherNamespace(peer) || peer.IPBlock == nil && !ofVault
	}
}

// checkDestinations evaluates the destinations in Vault's configuration. A storage or a transit Vault often comes with
// policies of its own, so a blocked one is only a warning.
func (rules egressRules) checkDestinations(ctx context.Context, r *conformance.Case, start *nextstart.Start, pod labels.Set) error {
	config, unseen := start.Config().Parse() // a destination that was not seen is not evaluated
	if proxy := start.Getenv("HTTPS_PROXY", "https_proxy"); proxy != "" || r.Traits.Mesh != "" {
		return nil
	}
	var failures []error
	if len(config.ServiceRegistration.OfType("kubernetes")) > 0 && !rules.mayAllowAPIServer(ctx, r) {
		failures = append(failures, blockedAPIServer.Errorf("", "no egress rule of the NetworkPolicies allows the Kubernetes API server (usually TCP port 443 or 6443), so service_registration cannot label the active pod"))
	}
	seal, _ := config.Seals.Last()
	failures = append(failures, rules.checkKMS(r.Traits.Seal, start, seal, pod))
	if unseen == nil { // the credentials may be in the rest of the configuration
		failures = append(failures, rules.checkSealCredentials(ctx, r, start, seal, pod))
	}
	for _, b := range slices.Concat(config.EffectiveStorage(), config.HAStorage, start.Seals()) {
		if port := remotePort(start, b); port != 0 && !rules.allow(otherThan(pod), tcpPort(port)) {
			r.WarnOf(maybeBlocked, "no egress rule of the NetworkPolicies allows TCP port %d, which the address of %s has: "+
				"Vault does not start unless another policy allows it, or a Service maps it to an allowed port", port, b)
		}
	}
	return errors.Join(failures...)
}

// mayAllowAPIServer uses the API server's addresses if the objects are those of a cluster. Manifests do not have them.
func (rules egressRules) mayAllowAPIServer(ctx context.Context, r *conformance.Case) bool {
	notDNS := func(p networkingv1.NetworkPolicyPort) bool { // the API server may have any port
		first, last, _ := span(p)
		others := []int{dnsPort, nextstart.OpenShiftDNSPort, r.Target.Port(), r.Target.ClusterPort(nil)}
		return protocolOf(p) == corev1.ProtocolTCP && (first != last || !slices.Contains(others, int(first)))
	}
	possible := rules.allow(otherNamespace, notDNS)
	unrestricted := slices.ContainsFunc(rules, func(rule kube.NetworkRule) bool { return len(rule.Peers)+len(rule.Ports) == 0 })
	if !possible || unrestricted || r.Target.LiveTemplate() == nil {
		return possible
	}
	servers, err := kube.APIServers(ctx, r.Target.Client)
	r.Unchecked("the addresses of the API server", err)
	return err != nil || slices.ContainsFunc(servers, func(server netip.AddrPort) bool {
		return rules.allow(func(peer networkingv1.NetworkPolicyPeer) bool {
			if peer.IPBlock == nil {
				return false // the API server uses its host's network, to which selectors do not apply
			}
			b, err := readBlock(peer.IPBlock)
			return err != nil || b.contains(server.Addr())
		}, tcpPort(int32(server.Port())))
	})
}

// remotePort returns the port in the address of a storage or seal; 0 if it has none or is in the pod.
func remotePort(start *nextstart.Start, b vaulthcl.Block) int32 {
	var address string
	for _, name := range []string{"address", "connection_url"} {
		// Only the port is needed, so the rest of a value in the file may be a placeholder.
		if setting := start.SettingOf(b, name); setting.Known && !setting.InFile {
			address = cmp.Or(address, setting.Value)
		} else if setting.Variable == "" {
			address = cmp.Or(address, b.Attributes[name])
		}
	}
	u := nextstart.ParseEndpoint(address)
	if u == nil || vaulthcl.IsLoopback(u.Hostname()) || nextstart.IsOwnAddress(u.Hostname()) { // a pod can always reach its node
		return 0
	}
	port, _ := strconv.ParseUint(u.Port(), 10, 16)
	return int32(port)
}
