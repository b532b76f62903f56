package ops

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var ops17 = conformance.Check{
	ID: "OPS-17", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the addresses for the next start are valid URLs",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the addresses that Vault pods will use at their next start are URLs that every Vault version accepts",
	Source:    "hashicorp/vault-helm#1193: an IPv6 address without brackets, which 1.21 accepts and 2.0 rejects at startup",
	Observe:   "expands VAULT_API_ADDR and VAULT_CLUSTER_ADDR for each pod as the kubelet does, or reads api_addr and cluster_addr if they are not set; lint also warns about settings that require IPv4 if a Service of the pods uses IPv6",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "An address that the pods advertise is not a valid URL",
		Impact:  "The current Vault version may accept it, but another version fails to start.",
		Fix:     "Set VAULT_API_ADDR and VAULT_CLUSTER_ADDR to valid URLs, and enclose IPv6 addresses in brackets.",
	},
}

var invalidAddress = conformance.Cause{ID: "invalid-address", Blocks: conformance.BlocksIfPending, Legacy: true}

var _ = conformance.Assert(ops17, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	start := conformance.Observe(nextstart.Read(ctx, r.Target))
	pods := requirePods(ctx, g, r)
	invalid := checkAddresses(start, pods, false)
	g.Expect(invalid).To(Succeed(), invalid)

	evaluated := false
	for _, a := range start.Addresses(pods[0], false) {
		switch {
		case a.Value != "":
			evaluated = true
		case a.Err != nil && !target.Denied(a.Err): // most roles may not read Secrets
			r.Unchecked(a.Name, a.Err)
		default:
			r.Omit("%s, whose value is set at startup or cannot be read", a.Name)
		}
	}
	if _, hidden := start.Config().Parse(); !evaluated && !target.Denied(hidden) {
		r.Unchecked("the addresses in the configuration", nextstart.RequestFailure(hidden))
	}
	if !evaluated {
		return r.NotApplicable("neither the pod template nor the configuration has a value for the API or the cluster address")
	}
	return nil
})

var _ = conformance.Lint(ops17, conformance.Static{
	Remaining: "addresses that contain the IP address of a pod",
	Settings:  []string{"VAULT_API_ADDR", "VAULT_CLUSTER_ADDR", "BAO_API_ADDR", "BAO_CLUSTER_ADDR", "api_addr", "cluster_addr", "listener"},
	Body: func(ctx context.Context, r *conformance.Case) error {
		start := conformance.Observe(nextstart.ReadManifests(ctx, r.Target))
		pods, err := r.Pods(ctx)
		if err != nil {
			return err
		}
		family := start.CheckIPv6(nextstart.NewCluster(ctx, r.Target.Client, r.Target.Namespace))
		invalid := checkAddresses(start, pods, true)
		if invalid != nil && r.Target.LiveTemplate() == nil { // the pods' IPv4 addresses are only stand-ins
			ipv6 := pods[0].DeepCopy()
			ipv6.Status.PodIP = "2001:db8::1"
			if checkAddresses(start, []corev1.Pod{*ipv6}, true) == nil {
				invalid = nil
			}
		}
		return errors.Join(invalid, family.RecordAll(r))
	},
})

func checkAddresses(start *nextstart.Start, pods []corev1.Pod, inManifests bool) error {
	var defects []error
	for _, pod := range pods {
		for _, a := range start.Addresses(pod, inManifests) {
			cause, err := invalidAddress.Of(a.Name).With(a.Written), isAddress(a.Value)
			switch {
			case strings.HasPrefix(a.Unexpanded, "$("):
				err = fmt.Errorf("in which %s is not expanded: define that variable before this one", a.Unexpanded)
			case a.Unexpanded != "":
				name := strings.Trim(a.Unexpanded, "${}")
				cause.Fix = fmt.Sprintf("Write $(%s) in the variable, and define %[1]s before it.", name)
				err = fmt.Errorf("in which nothing expands %s, so Vault exits or advertises an unusable address: "+
					"Kubernetes expands only $(%s), and only in a variable", a.Unexpanded, name)
			case err != nil && strings.ToLower(a.Name) == a.Name && !strings.Contains(a.Value, "://"):
				err = nil // Vault adds the scheme to an address in its configuration
			}
			if a.Secret {
				a.Value = "a value from a Secret"
			}
			if err != nil {
				defects = append(defects, cause.Errorf("", "pod %s will next start with %s=%s, %w", pod.Name, a.Name, a.Value, err))
			}
		}
	}
	return errors.Join(defects...)
}

// isAddress validates an advertised URL. The error is a clause that follows the value in the message.
func isAddress(value string) error {
	if value == "" {
		return nil
	}
	u, err := url.Parse(value)
	switch {
	case strings.Count(hostOf(value), ":") > 1 && !strings.Contains(value, "["):
		return errors.New("whose IPv6 address has no brackets: Vault 2.0 and later fails to start; use https://[$(POD_IP)]:8200")
	case err != nil:
		return errors.New("which is not a valid URL: use https://NAME:8200")
	case u.Scheme != "https" && u.Scheme != "http":
		return errors.New("which does not start with https:// or http://: use https://NAME:8200")
	case u.Hostname() == "":
		return errors.New("which has no host: use https://NAME:8200")
	}
	if _, port, err := net.SplitHostPort(u.Host); err == nil && port == "" {
		return errors.New("whose port is empty: use https://NAME:8200")
	}
	return nil
}

// hostOf returns the text between the scheme and the path of a possibly invalid URL.
func hostOf(value string) string {
	_, rest, found := strings.Cut(value, "://")
	if !found {
		rest = value
	}
	host, _, _ := strings.Cut(rest, "/")
	return host
}
