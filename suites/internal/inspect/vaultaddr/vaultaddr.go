// Package vaultaddr determines whether a workload connects to the Vault under test or to another one.
package vaultaddr

import (
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/target"
)

// Names are the host names of one Vault.
type Names struct {
	Namespace string
	// Services includes Headless, under which the pods have names of their own.
	Services []string
	Headless string
	// Public are names outside the cluster's DNS, such as the hosts of Ingresses.
	Public []string
}

// Of returns the names of a target. Public only has those from the target file.
func Of(t *target.Target) Names {
	names := Names{Namespace: t.Namespace, Headless: t.HeadlessService, Services: append([]string{t.ActiveService, t.HeadlessService}, t.ClientServices...)}
	for _, public := range t.Ingress {
		names.Public = append(names.Public, public.Host)
	}
	return names
}

// Has reports whether a host, as resolved by a pod in a namespace, is this Vault.
func (n Names) Has(host, namespace string) bool {
	host = strings.TrimSuffix(host, ".")
	if host == "" {
		return false
	}
	if slices.Contains(n.Public, host) {
		return true
	}
	labels := strings.Split(host, ".")
	inNamespace := func(rest []string) bool {
		if len(rest) > 1 && rest[1] != "svc" {
			return false
		}
		if len(rest) == 0 || strings.Contains(rest[0], "$") { // a variable is usually the pod's own namespace
			return namespace == n.Namespace
		}
		return rest[0] == n.Namespace
	}
	return slices.Contains(n.Services, labels[0]) && inNamespace(labels[1:]) ||
		len(labels) > 1 && labels[1] == n.Headless && inNamespace(labels[2:])
}

// urlHost allows variables, because commands and scripts build addresses from them.
var urlHost = regexp.MustCompile(`https?://((?:\$\(\w+\)|\$\{\w+\}|[\w.$-])+)`)

// Hosts returns the hosts of the URLs in a text.
func Hosts(text string) []string {
	var hosts []string
	for _, match := range urlHost.FindAllStringSubmatch(text, -1) {
		hosts = append(hosts, strings.ToLower(match[1]))
	}
	return hosts
}
