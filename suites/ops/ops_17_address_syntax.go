package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

var ops17 = conformance.Check{
	ID: "OPS-17", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly,
	Title:     "the addresses for the next start are valid URLs",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "the addresses that Vault pods will use at their next start are URLs that every Vault version accepts",
	Source:    "hashicorp/vault-helm#1193: an IPv6 address without brackets, which 1.21 accepts and 2.0 rejects at startup",
	Observe:   "expands the StatefulSet's VAULT_API_ADDR and VAULT_CLUSTER_ADDR for each pod as the kubelet does",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "An address in the pod's environment is not a valid URL",
		Impact:  "The current Vault version may accept it, but another version fails to start.",
		Fix:     "Set VAULT_API_ADDR and VAULT_CLUSTER_ADDR to valid URLs, and enclose IPv6 addresses in brackets.",
	},
}

// addressVariables are read at startup. OpenBao prefers the BAO_ variables.
var addressVariables = []string{"VAULT_API_ADDR", "VAULT_CLUSTER_ADDR", "BAO_API_ADDR", "BAO_CLUSTER_ADDR"}

var invalidAddress = conformance.Cause{ID: "invalid-address", Legacy: true}

var _ = conformance.Assert(ops17, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	template := conformance.Observe(r.Target.Template(ctx))
	pods := requirePods(ctx, g, r)
	invalid := checkAddressVariables(template.Spec, r.Target.Container, pods)
	g.Expect(invalid).To(Succeed(), invalid)

	known := variables(template.Spec, r.Target.Container, &pods[0])
	evaluated := false
	for _, variable := range kube.Container(template.Spec, r.Target.Container).Env {
		switch {
		case !slices.Contains(addressVariables, variable.Name):
		case isFinal(known[variable.Name]):
			evaluated = true
		default:
			r.Omit("%s, whose value is not in the pod template", variable.Name)
		}
	}
	if !evaluated {
		return r.NotApplicable("the pod template has no value for VAULT_API_ADDR or VAULT_CLUSTER_ADDR")
	}
	return nil
})

var _ = conformance.Lint(ops17, conformance.Static{
	Remaining: "addresses that contain the IP address of a pod", Settings: addressVariables,
	Body: func(ctx context.Context, r *conformance.Case) error {
		template := conformance.Observe(r.Target.Template(ctx))
		pods, err := r.Pods(ctx)
		if err != nil {
			return err
		}
		return checkAddressVariables(template.Spec, r.Target.Container, pods)
	},
})

func checkAddressVariables(spec corev1.PodSpec, container string, pods []corev1.Pod) error {
	var defects []error
	for i := range pods {
		known := variables(spec, container, &pods[i])
		for _, name := range addressVariables {
			if value, set := known[name]; set {
				if err := isAddress(value); err != nil {
					cause := invalidAddress.Of(name).With(cmp.Or(podspec.LiteralVariable(kube.Container(spec, container), name), "valueFrom"))
					defects = append(defects, cause.Errorf("", "pod %s will next start with %s=%s, %w", pods[i].Name, name, value, err))
				}
			}
		}
	}
	return errors.Join(defects...)
}

// variables expands a container's environment for one pod as the kubelet does. It omits values that come from a
// Secret or a ConfigMap, and values that refer to them.
func variables(spec corev1.PodSpec, container string, pod *corev1.Pod) map[string]string {
	c := kube.Container(spec, container)
	known := nextstart.ExpandVariables(c.Env, map[string]string{
		"metadata.name": pod.Name, "metadata.namespace": pod.Namespace, "spec.nodeName": pod.Spec.NodeName,
		"status.podIP": pod.Status.PodIP, "status.hostIP": pod.Status.HostIP,
	})
	maps.DeleteFunc(known, func(_, value string) bool {
		return strings.Contains(value, nextstart.Unresolved) || len(c.EnvFrom) > 0 && strings.Contains(value, "$(")
	})
	return known
}

// isFinal reports whether a value is set, and is not filled in by Vault or an entry point.
func isFinal(value string) bool {
	return value != "" && !strings.Contains(value, "{{") && !strings.Contains(value, "${")
}

// isAddress validates an advertised URL. The error is a clause that follows the value in the message.
func isAddress(value string) error {
	if !isFinal(value) {
		return nil
	}
	if rest := nextstart.VariableReference.FindString(value); rest != "" {
		return fmt.Errorf("in which %s is not expanded: define that variable before this one", rest)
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
