package tls

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/target/ingress"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

// podInfo is the information that a pod provides without authentication.
type podInfo struct {
	chain  []*x509.Certificate
	leader api.LeaderResponse // empty if the pod is sealed
}

// inspectPod reads a pod's certificate chain and sys/leader. Neither is sensitive, so the certificate is not verified.
func inspectPod(ctx context.Context, to dial, name string) (podInfo, error) {
	got, chain, err := overTLS(ctx, to, unverified(name), "GET /v1/sys/leader HTTP/1.0\r\nHost: vault\r\n\r\n")
	if len(chain) == 0 {
		return podInfo{}, err
	}
	seen := podInfo{chain: chain}
	_ = json.Unmarshal([]byte(got.body), &seen.leader)
	return seen, nil
}

// coverRedirectAddress succeeds if the certificate covers the address to which standbys redirect clients. A host whose
// route terminates TLS is exempt, because clients see the route's certificate.
func coverRedirectAddress(pod, address string, routes []ingress.Route) OmegaMatcher {
	return conformance.Matcher(func(leaf *x509.Certificate) error {
		if address == "" {
			return nil
		}
		const fix = "set VAULT_API_ADDR to a name that the certificate covers (server.ha.apiAddr in HashiCorp's chart, which defaults to the pod's IP address)"
		cause := withFix(fmt.Sprintf("Instead of %s, %s. That needs no new certificate.", address, fix))
		u, err := url.Parse(address)
		if err != nil || u.Scheme != "https" {
			return cause.Errorf("", "the active pod %s redirects clients to %q, which is not an https address: %s", pod, address, fix)
		}
		if ingress.EndTLS(routes, u.Hostname()) {
			return nil
		}
		if err := leaf.VerifyHostname(u.Hostname()); err != nil {
			return cause.Errorf("", "the active pod %s redirects clients to %s, which its certificate %s does not cover: a standby that cannot forward a request redirects to that address, and the client must then fail or skip verification; %s: %w", pod, address, fingerprint(leaf), fix, err)
		}
		return nil
	})
}

// byPublicCA reports whether a publicly trusted CA issued the certificate. Public CAs do not certify IP addresses or
// cluster-internal names, so a trusted certificate that has any comes from a corporate CA.
func byPublicCA(chain []*x509.Certificate, roots *x509.CertPool) bool {
	if roots == nil || len(chain[0].IPAddresses) > 0 || slices.ContainsFunc(chain[0].DNSNames, isInternal) {
		return false
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between})
	return err == nil
}

// isInternal reports whether a public CA would refuse to certify the name.
func isInternal(name string) bool {
	return net.ParseIP(name) != nil || !strings.Contains(name, ".") || strings.Contains(name+".", ".svc.") ||
		strings.HasSuffix(name, ".local") || strings.HasSuffix(name, ".internal")
}

// anyForm lists the forms of one name in cluster DNS. The certificate needs to cover only one of them.
type anyForm []string

// formsOf returns the DNS forms of a name in a namespace, for the given cluster domains.
func formsOf(name, namespace string, domains []string) anyForm {
	long := name + "." + namespace
	forms := anyForm{name, long, long + ".svc"}
	for _, domain := range domains {
		forms = append(forms, long+".svc."+domain)
	}
	return forms
}

// domainsOf returns cluster.local and any other cluster domains in the certificate's names.
func domainsOf(leaf *x509.Certificate) []string {
	domains := []string{"cluster.local"}
	for _, name := range leaf.DNSNames {
		if _, domain, found := strings.Cut(name, ".svc."); found && !slices.Contains(domains, domain) {
			domains = append(domains, domain)
		}
	}
	return domains
}

// usage lists the names that are used to reach Vault.
type usage struct {
	target *target.Target
	hosts  []string            // public hostnames
	joined map[string][]string // names that peers verify, by pod; "" applies to every pod
	local  []string            // names that a pod's containers use for their own Vault
}

// namesOf returns the names that a pod's certificate must cover. A public CA cannot certify cluster-internal names, so
// they are omitted if public is set; clients that use them must configure another server name.
func (u usage) namesOf(pod string, leaf *x509.Certificate, public bool) []anyForm {
	t, domains := u.target, domainsOf(leaf)
	var names []anyForm
	for _, name := range append([]string{t.ServerName}, u.local...) {
		if !public || !isInternal(name) {
			names = append(names, anyForm{name})
		}
	}
	if t.ActiveService != "" && !public {
		names = append(names, formsOf(t.ActiveService, t.Namespace, domains))
	}
	if t.HeadlessService != "" && !public && len(u.joined) == 0 { // operators use this name to join peers manually
		names = append(names, formsOf(pod+"."+t.HeadlessService, t.Namespace, domains))
	}
	for _, name := range slices.Concat(u.hosts, u.joined[pod], u.joined[""]) {
		names = append(names, anyForm{name})
	}
	return names
}

// publicHosts returns the hosts of the passthrough routes. Other routes present their own certificate.
func publicHosts(routes []ingress.Route) []string {
	var hosts []string
	for _, d := range routes {
		if d.Passthrough && d.Host != "" {
			hosts = append(hosts, d.Name())
		}
	}
	return hosts
}

// localNames returns the names that clients in a Vault pod verify: VAULT_TLS_SERVER_NAME, or else the host of
// VAULT_ADDR, which defaults to loopback in Vault's container. It omits values that are not literal in the template.
func localNames(spec corev1.PodSpec, vault string) []string {
	var names []string
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		values := nextstart.ExpandVariables(c.Env, nil)
		// OpenBao prefers its own variables and falls back to Vault's.
		address := cmp.Or(values["BAO_ADDR"], values["VAULT_ADDR"])
		if address == "" && c.Name == vault {
			address = "https://127.0.0.1:8200"
		}
		u, err := url.Parse(address)
		if err != nil || u.Scheme != "https" {
			continue
		}
		if name := cmp.Or(values["BAO_TLS_SERVER_NAME"], values["VAULT_TLS_SERVER_NAME"], u.Hostname()); !strings.Contains(name, "$(") && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
