package isolation

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// egress describes the external destinations that a pod's NetworkPolicies allow, based on their specs.
type egress struct {
	// limited is false if no egress policy selects the pod, so that all egress is allowed.
	limited bool
	rules   []egressRule
	// spared are ports on which Vault must reach addresses that cannot be enumerated.
	spared []protocolPort
}

// egressRule is one rule of one policy. Rules are additive.
type egressRule struct {
	policy   string
	anywhere bool
	blocks   []block
	ports    []networkingv1.NetworkPolicyPort // empty means all ports
}

// block is an ipBlock.
type block struct {
	cidr   netip.Prefix
	except []netip.Prefix
}

type protocolPort struct {
	protocol corev1.Protocol
	port     int32
}

func (p protocolPort) String() string { return fmt.Sprintf("%s port %d", p.protocol, p.port) }

// egressOf parses the egress policies that select a pod with these labels.
func (s podSelectors) egressOf(pod labels.Set) (egress, error) {
	policies, err := s.restricting(pod, networkingv1.PolicyTypeEgress)
	if err != nil {
		return egress{}, err
	}
	e := egress{limited: len(policies) > 0}
	for _, p := range policies {
		for _, rule := range p.Spec.Egress {
			read := egressRule{
				policy:   fmt.Sprintf("%s (created %s)", p.Name, p.CreationTimestamp.UTC().Format(time.RFC3339)),
				anywhere: len(rule.To) == 0, ports: rule.Ports,
			}
			for _, to := range rule.To {
				if to.IPBlock == nil {
					continue // selects pods inside the cluster
				}
				b, err := readBlock(to.IPBlock)
				if err != nil {
					return e, fmt.Errorf("reading the egress rules of NetworkPolicy %s: %w", p.Name, err)
				}
				read.blocks = append(read.blocks, b)
			}
			e.rules = append(e.rules, read)
		}
	}
	return e, nil
}

func readBlock(in *networkingv1.IPBlock) (block, error) {
	cidr, err := netip.ParsePrefix(in.CIDR)
	if err != nil {
		return block{}, err
	}
	b := block{cidr: cidr}
	for _, text := range in.Except {
		except, err := netip.ParsePrefix(text)
		if err != nil {
			return block{}, err
		}
		b.except = append(b.except, except)
	}
	return b, nil
}

func (b block) contains(a netip.Addr) bool {
	return b.cidr.Contains(a) && !slices.ContainsFunc(b.except, func(p netip.Prefix) bool { return p.Contains(a) })
}

// allows returns the names of the policies that allow a connection to an address outside the pod network.
func (e egress) allows(to netip.Addr, by protocolPort) (policies []string) {
	for _, r := range e.rules {
		if (r.anywhere || slices.ContainsFunc(r.blocks, func(b block) bool { return b.contains(to) })) && r.passes(by) {
			policies = append(policies, r.policy)
		}
	}
	return policies
}

// passes reports whether a rule covers a port. Named ports refer to the destination pod's spec, so they never match
// outside the cluster.
func (r egressRule) passes(by protocolPort) bool {
	return len(r.ports) == 0 || slices.ContainsFunc(r.ports, func(p networkingv1.NetworkPolicyPort) bool {
		first, last, ok := span(p)
		return ok && protocolOf(p) == by.protocol && first <= by.port && by.port <= last
	})
}

func protocolOf(p networkingv1.NetworkPolicyPort) corev1.Protocol {
	return *cmp.Or(p.Protocol, new(corev1.ProtocolTCP))
}

// span returns the port range of a policy entry. ok is false for a named port.
func span(p networkingv1.NetworkPolicyPort) (first, last int32, ok bool) {
	switch {
	case p.Port == nil:
		return 1, 65535, true
	case p.Port.Type == intstr.String:
		return 0, 0, false
	}
	return p.Port.IntVal, *cmp.Or(p.EndPort, &p.Port.IntVal), true
}

// ports returns the ports to evaluate: HTTPS, HTTP, and the boundaries of every port range in the rules.
func (e egress) ports() []protocolPort {
	all := []protocolPort{{corev1.ProtocolTCP, httpsPort}, {corev1.ProtocolTCP, httpPort}}
	for _, r := range e.rules {
		for _, p := range r.ports {
			first, last, ok := span(p)
			if !ok {
				continue
			}
			for _, port := range []int32{first, min(first+1, last), last} {
				if by := (protocolPort{protocolOf(p), port}); !slices.Contains(all, by) {
					all = append(all, by)
				}
			}
		}
	}
	// DNS and NTP may be allowed to any address.
	return slices.DeleteFunc(all, func(p protocolPort) bool {
		return p.port == dnsPort || p == protocolPort{corev1.ProtocolUDP, ntpPort} || slices.Contains(e.spared, p)
	})
}

// publicShare sets the threshold for unrestricted egress: policies must allow at least 1/publicShare of the public
// internet. No cloud provider or company has that many addresses, but 0.0.0.0/0 with exceptions, or split into two
// halves, covers more.
const publicShare = 8

// public samples the public internet: one IPv4 address in every /8, and one IPv6 address in every /11 of 2000::/3.
// None is in a range reserved for private networks or documentation.
var public = func() [2][]netip.Addr {
	var all [2][]netip.Addr
	for first := range 224 {
		if first != 0 && first != 10 && first != 127 {
			all[0] = append(all[0], netip.AddrFrom4([4]byte{byte(first), 200, 1, 1}))
		}
	}
	for i := range 256 {
		first := 0x2000 + i*0x20
		all[1] = append(all[1], netip.AddrFrom16([16]byte{byte(first >> 8), byte(first), 0x12, 15: 1}))
	}
	return all
}()

// toInternet describes why a pod can connect to any internet address, or returns "" if it cannot.
func (e egress) toInternet() string {
	if !e.limited {
		return "no NetworkPolicy restricts egress from the Vault pods"
	}
	for _, by := range e.ports() {
		if policies := e.openedBy(by); len(policies) > 0 {
			return fmt.Sprintf("NetworkPolicy %s allows the Vault pods to connect to any internet address (%s)", strings.Join(policies, " and "), by)
		}
	}
	return ""
}

// internetPorts returns the evaluated ports on which a pod can connect to any internet address, or "*" for all.
func (e egress) internetPorts() (ports []string) {
	if !e.limited || len(e.openedBy(protocolPort{corev1.ProtocolTCP, 1})) > 0 { // port 1 stands for all ports
		return []string{"*"}
	}
	for _, by := range e.ports() {
		if len(e.openedBy(by)) > 0 {
			ports = append(ports, fmt.Sprintf("%d/%s", by.port, by.protocol))
		}
	}
	return ports
}

// openedBy returns the policies that together open a port to the internet.
func (e egress) openedBy(by protocolPort) []string {
	for _, addresses := range public {
		var open int
		var policies []string
		for _, a := range addresses {
			if names := e.allows(a, by); len(names) > 0 {
				open++
				policies = append(policies, names...)
			}
		}
		if open*publicShare >= len(addresses) {
			return slices.Compact(slices.Sorted(slices.Values(policies)))
		}
	}
	return nil
}

// contradicted returns an endpoint that was blocked although the policies allow it and the control pod reached it.
// That shows that something other than NetworkPolicies restricts egress.
func (e egress) contradicted(all []found) (found, bool) {
	for _, f := range all {
		if f.want == expectBlocked && !f.Open && provedBy(all, f) && e.leavesOpen(f.address) {
			return f, true
		}
	}
	return found{}, false
}

// leavesOpen reports whether the policies allow a TCP connection to HOST:PORT. A hostname is treated as an internet
// address.
func (e egress) leavesOpen(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return false
	}
	to, err := netip.ParseAddr(host)
	if err != nil {
		to = public[0][0]
	}
	return !e.limited || len(e.allows(to, protocolPort{corev1.ProtocolTCP, int32(number)})) > 0
}

// provedBy reports whether another probe pod connected to the same address.
func provedBy(all []found, f found) bool {
	return slices.ContainsFunc(all, func(other found) bool {
		return other.address == f.address && other.probePod != f.probePod && other.Open
	})
}
