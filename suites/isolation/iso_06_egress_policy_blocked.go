package isolation

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	runreport "github.com/vaultproof/vaultproof/pkg/report"
)

// reachRequiredEndpoints reports the required endpoints that the probe pod could not reach. The probe pod lacks one of Vault's labels,
// and another mechanism may allow traffic based on that label, so an endpoint is reported only if the policy specs
// also block it. An endpoint that cannot be evaluated is recorded as unchecked.
func reachRequiredEndpoints(r *conformance.Case, s podSelectors, written egress, vault labels.Set, declared []corev1.ContainerPort) OmegaMatcher {
	return conformance.Matcher(func(all []found) error {
		var cut []error
		for _, consequence := range groupBy(all, func(f found) string { return f.without }) {
			var endpoints []found
			for _, f := range consequence.items {
				if f.without == "" || f.Open {
					continue
				}
				open, err := s.writtenOpen(f, written, vault, declared)
				if err != nil {
					r.Unchecked("whether the NetworkPolicies allow "+f.to, err)
					continue
				}
				if !open {
					endpoints = append(endpoints, f)
				}
			}
			if len(endpoints) > 0 {
				cause := endpoints[0].cause
				cause.Legacy, cause.Formerly = true, runreport.OtherCause // releases named no cause for a blocked connection
				cut = append(cut, cause.Errorf("", "the NetworkPolicies block the Vault pods from reaching %s, without which %s",
					places(endpoints), consequence.key))
			}
		}
		return conformance.Join("; ", cut...)
	})
}

// writtenOpen reports whether the policy specs allow an endpoint. Policies cannot match hostnames, so an endpoint with
// a hostname counts as allowed.
func (s podSelectors) writtenOpen(f found, written egress, vault labels.Set, declared []corev1.ContainerPort) (bool, error) {
	host, port, err := net.SplitHostPort(f.address)
	if err != nil {
		return false, fmt.Errorf("parsing the address of %s: %w", f.to, err)
	}
	at, err := netip.ParseAddr(host)
	if err != nil {
		return true, nil
	}
	if f.pod == "" {
		return slices.ContainsFunc(append([]string{f.address}, f.behind...), written.leavesOpen), nil
	}
	number, err := strconv.ParseInt(port, 10, 32)
	if err != nil {
		return false, fmt.Errorf("parsing the address of %s: %w", f.to, err)
	}
	return s.canConnect(vault, vault, at, int32(number), declared)
}

// unlessOthersOpen downgrades the finding that NetworkPolicies block required traffic to a note if the cluster has
// other types of policy, which may allow that traffic.
func unlessOthersOpen(ctx context.Context, r *conformance.Case, cut error) (still, err error) {
	if cut == nil {
		return nil, nil
	}
	kind, err := kube.ForeignNetworkPolicy(ctx, r.Target.Client, r.Target.Namespace)
	if err != nil || kind == "" {
		return cut, err
	}
	r.Omit("the rules of %s", kind)
	r.Note("%v; this is not a failure, because %s may allow what the Kubernetes NetworkPolicies do not", cut, kind)
	return nil, nil
}
