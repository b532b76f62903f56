package vaultmatch

import (
	"fmt"
	"strings"

	"github.com/onsi/gomega/types"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// RouteOnlyTo succeeds if a Service has ready endpoints and each is a current address of the named pod.
func RouteOnlyTo(pod string) types.GomegaMatcher {
	return matcher[[]target.Endpoint]{
		Name: "RouteOnlyTo", From: "Target.ActiveEndpoints",
		Wrong: func(endpoints []target.Endpoint) string {
			if len(endpoints) == 0 {
				return fmt.Sprintf("the active Service has no ready endpoint, want %s", pod)
			}
			var others []string
			for _, e := range endpoints {
				if e.Pod.Name != pod || pod == "" {
					others = append(others, fmt.Sprintf("%s (%s)", e.Address, owner(&e.Pod)))
				}
			}
			if len(others) == 0 {
				return ""
			}
			return fmt.Sprintf("Service %s routes to %s, want only %s", endpoints[0].Service, strings.Join(others, " and "), pod)
		},
		Right: func(endpoints []target.Endpoint) string {
			return fmt.Sprintf("Service %s routes only to %s", endpoints[0].Service, pod)
		},
	}
}

// registered lists the service registration labels of Vault and OpenBao.
var registered = []string{target.ActiveLabel, "vault-sealed", "openbao-active", "openbao-sealed"}

// owner describes the pod that has an address, with its labels and readiness.
func owner(pod *corev1.Pod) string {
	if pod.Name == "" {
		return "no Vault pod has this address"
	}
	words := pod.Name
	for _, label := range registered {
		if value, labeled := pod.Labels[label]; labeled {
			words += fmt.Sprintf(", labeled %s=%s", label, value)
		}
	}
	return words + readiness(pod)
}
