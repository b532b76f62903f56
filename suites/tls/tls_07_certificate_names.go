package tls

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/nextstart"
)

var tls07 = conformance.Check{
	ID: "TLS-07", Area: area, Level: conformance.Must, Concurrency: conformance.ReadOnly, Needs: conformance.NeedOwnTLS,
	Title:     "certificates are valid for every name in use",
	Profiles:  conformance.ProfileSmoke | conformance.ProfileQuick,
	Assertion: "every pod's certificate is valid for all names that peers, clients and its sidecar use to reach it, and peers join over verified TLS",
	Source:    "hashicorp/vault-helm#645; hashicorp/vault-helm#491; hashicorp/vault#10854",
	Observe: "verifies each pod's certificate (x509 VerifyHostname) for the names in retry_join as configured, the public hosts, the address that the active pod advertises to clients (sys/leader), " +
		"and the containers' VAULT_ADDR and VAULT_TLS_SERVER_NAME. Unless the certificate is from a public CA, which cannot certify cluster-internal names, it must also cover at least one common form of the active Service's name and, without retry_join, of the pod's name in the headless Service",
	Remediation: conformance.Remediation{
		Risk:    conformance.RiskOutage,
		Problem: "The certificate does not cover the hostnames in use",
		Impact:  "Clients or peers fail to connect, or must disable TLS verification.",
		Fix:     "Reissue the certificate with every reported name as a subject alternative name, and set api_addr to one of those names.",
		Example: `env:
  - {name: VAULT_API_ADDR, value: "https://$(VAULT_K8S_POD_NAME).vault-internal:8200"}
`,
	},
}

var plainJoin = conformance.Cause{ID: "join-without-tls", Legacy: true, Problem: "A pod joins the cluster without TLS", Fix: "Use https in leader_api_addr."}

var _ = conformance.Assert(tls07, conformance.Conformance, func(ctx ginkgo.SpecContext, g Gomega, r *conformance.Case) error {
	if err := blockedByPlaintext(r.Target, "clients and peers cannot verify Vault's identity"); err != nil {
		return err
	}

	r.By("collecting the names that clients and peers use")
	pods := vaultPods(ctx, g, r)
	discovered := conformance.Observe(routesTo(ctx, r))
	template := conformance.Observe(r.Target.Template(ctx))
	files := conformance.Observe(r.Target.ConfigFiles(ctx))
	if len(files) == 0 {
		r.Omit("the names in retry_join, because Vault's configuration cannot be read")
	}
	joins := conformance.Observe(joinsIn(files))
	joined, err := peerNames(joins)
	if err != nil {
		return err
	}
	roots, _ := x509.SystemCertPool() // on error, no CA is treated as public
	use := usage{target: r.Target, hosts: publicHosts(discovered.Doors), joined: joined, local: localNames(template.Spec, r.Target.Container)}

	r.By("verifying each pod's certificate for those names")
	var names []anyForm
	elects, active := false, false
	for _, pod := range pods {
		seen, err := inspectPod(ctx, toPod(r.Target, pod.Name, r.Target.Port()), r.Target.ServerName)
		if isUnreachable(err) {
			return r.ObservationError(err)
		}
		if err != nil {
			return fmt.Errorf("TLS handshake with pod %s: %w", pod.Name, err)
		}
		leaf := seen.chain[0]
		names = use.namesOf(pod.Name, leaf, byPublicCA(seen.chain, roots))
		g.Expect(leaf).To(coverNames(pod.Name, names))
		if seen.leader.IsSelf {
			active = true
			g.Expect(leaf).To(coverRedirectAddress(pod.Name, seen.leader.LeaderAddress, discovered.Doors))
		}
		elects = elects || seen.leader.HAEnabled
	}
	r.Measure("names_total", float64(len(names)))
	g.Expect(active || !elects).To(BeTrue(), r.Inconclusive("no pod reports that it is active, so the address advertised to clients is unknown"))
	return nil
})

var _ = conformance.Lint(tls07, conformance.Static{
	Body: nextstart.OfConfig(staticJoins), Remaining: "the names in the certificates", Settings: []string{"leader_api_addr"},
})

func staticJoins(r *conformance.Case, start *nextstart.Start) error {
	if err := blockedByPlaintext(r.Target, "clients and peers cannot verify Vault's identity"); err != nil {
		return err
	}
	joins := conformance.Observe(joinsIn(start.ConfigTexts()))
	// A start script may replace any other address.
	_, err := peerNames(slices.DeleteFunc(joins, func(j vaulthcl.RetryJoin) bool { return !strings.HasPrefix(j.LeaderAddress, "http://") }))
	return err
}

// coverNames succeeds if the certificate is valid for at least one form of each name.
func coverNames(pod string, names []anyForm) OmegaMatcher {
	return conformance.Matcher(func(leaf *x509.Certificate) error {
		var missing []string
		for _, name := range names {
			if !slices.ContainsFunc(name, func(form string) bool { return leaf.VerifyHostname(form) == nil }) {
				missing = append(missing, strings.Join(name, " or "))
			}
		}
		if missing == nil {
			return nil
		}
		return withFix("Add these names to the certificate of pod "+pod+": "+strings.Join(missing, "; ")+".").Errorf("",
			"certificate %s of pod %s (valid until %s) is not valid for %s: clients that use such a name must fail or skip verification, "+
				"unless VAULT_TLS_SERVER_NAME or leader_tls_servername specifies another name",
			fingerprint(leaf), pod, leaf.NotAfter.UTC().Format("2006-01-02"), strings.Join(missing, ", nor for "))
	})
}

// withFix gives a failure a fix that names the hosts, because a summary may omit the observation. The cause keeps the ID
// that existing acceptances have.
func withFix(fix string) conformance.Cause {
	return conformance.Cause{ID: report.OtherCause, Legacy: true, Fix: fix}
}

// joinsIn returns the retry_join blocks that specify an address. The others use cloud auto-join.
func joinsIn(files map[string]string) ([]vaulthcl.RetryJoin, error) {
	var config vaulthcl.Config
	for _, file := range slices.Sorted(maps.Keys(files)) {
		root, err := vaulthcl.Parse(vaulthcl.File{Name: file}, files[file])
		if err != nil && strings.Contains(strings.ToLower(files[file]), "retry_join") { // other files may not be Vault's
			return nil, fmt.Errorf("reading retry_join in %s: %w", target.SourceOf(file), err)
		}
		config.Add(root)
	}
	raft := slices.Concat(config.Storage, config.HAStorage).OfType("raft") // Vault ignores retry_join elsewhere
	for _, stanza := range raft {
		if stanza.Attributes["retry_join"] != "" {
			return nil, fmt.Errorf("reading retry_join in %s: it is a string instead of a block", target.SourceOf(stanza.File.Name))
		}
	}
	joins := vaulthcl.RetryJoins(raft...)
	return slices.DeleteFunc(joins, func(j vaulthcl.RetryJoin) bool { return j.LeaderAddress == "" }), nil
}

// ofPod matches the name of a StatefulSet pod at the start of a hostname.
var ofPod = regexp.MustCompile(`^([a-z0-9-]+-[0-9]+)\.`)

// peerNames returns, by pod, the names that joining peers verify in the pod's certificate. Names that can refer to any
// pod have the key "". An address without TLS is an error.
func peerNames(joins []vaulthcl.RetryJoin) (map[string][]string, error) {
	names := map[string][]string{}
	var errs []error
	for _, j := range joins {
		u, err := url.Parse(j.LeaderAddress)
		if err != nil || u.Scheme != "https" {
			errs = append(errs, plainJoin.With(j.LeaderAddress).Errorf("", "%s has retry_join with leader_api_addr %q; use https, or a pod sends its join request to an unverified server", j.File.Name, j.LeaderAddress))
			continue
		}
		pod := ""
		if match := ofPod.FindStringSubmatch(u.Hostname()); match != nil {
			pod = match[1]
		}
		names[pod] = append(names[pod], cmp.Or(j.ServerName, u.Hostname()))
	}
	return names, errors.Join(errs...)
}
