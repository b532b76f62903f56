package lint

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/english"
	"github.com/vaultproof/vaultproof/pkg/report"
	runner "github.com/vaultproof/vaultproof/suites/internal/run"
)

const definedElsewhere = "other files of the repository may decide it"

// dependsOn lists the checks that cannot be decided if a field or a setting is unknown, although their messages do not
// quote its value. CHECK/CAUSE limits an entry to one cause, and CHECK/ to the warnings.
var dependsOn = []struct{ fields, checks string }{
	{"replicas", "BOOT-01 ISO-07/cannot-label-pods ISO-09/pdb-allows-no-eviction ISO-09/pdb-allows-too-many-evictions OPS-10"},
	{"replicas publishNotReadyAddresses Service.port targetPort", "OPS-19/unsealer-misses-sealed-pods OPS-19/client-cannot-connect"},
	{"NetworkPolicy.port NetworkPolicy.protocol", "OPS-19/unsealer-traffic-blocked"},
	{"failurePolicy", "OPS-29/webhook-blocks-cold-start OPS-38/webhook-blocks-cold-start"},
	{"maxUnavailable minAvailable", "ISO-09"},
	{"cidr except NetworkPolicy.port NetworkPolicy.protocol", "ISO-05 ISO-06"},
	{"Service.port targetPort containerPort number", "ACT-03/ ACT-03/wrong-target-port ACT-03/wrong-backend-port ACT-03/client-cannot-connect"},
	{"StatefulSet.port Deployment.port", "OPS-12"},
	{"publishNotReadyAddresses clusterIP", "ACT-03/service-publishes-unready-pods ACT-03/unready-peers-not-published"},
	{"vault-active openbao-active", "ACT-02 ACT-03/no-client-service"},
	{"nginx.ingress.kubernetes.io/ssl-passthrough nginx.ingress.kubernetes.io/backend-protocol", "ACT-03/ ACT-03/client-cannot-connect"},
	{"nginx.ingress.kubernetes.io/ssl-passthrough termination", "TLS-01 TLS-02"},
	{"tls_disable istio-injection istio.io/rev linkerd.io/inject", "TLS-05"},
	{"runAsNonRoot seccompProfile drop add", "ISO-04"},
	{"pod-security.kubernetes.io/enforce", "ISO-04/"},
	{"StatefulSet.mountPath Deployment.mountPath", "OPS-12 OPS-21 OPS-23"},
	{stanzaField, "ACT-01 BOOT-01 ISO-06/egress-to-internet OPS-18 OPS-19 OPS-21 OPS-26"},
}

// namesHosts reports whether the messages of a check quote hosts and paths only to identify a defect that any value has.
func namesHosts(id string) bool {
	return slices.Contains([]string{"ACT-02", "ACT-03", "ISO-04", "ISO-07", "ISO-11", "ISO-13", "TLS-01", "TLS-02", "TLS-03", "TLS-04", "TLS-05", "TLS-08"}, id)
}

// withdraw removes the findings and warnings that lint cannot be sure of, and returns the IDs of their checks. The cause
// of a warning is empty.
func withdraw(results []runner.StaticResult, reason string, unknown func(id, cause, message string) bool) (ids []string) {
	for i := range results {
		r := &results[i]
		findings, warnings := len(r.Findings), len(r.Warnings)
		r.Warnings = slices.DeleteFunc(r.Warnings, func(warning string) bool { return unknown(r.ID, "", warning) })
		r.Findings = slices.DeleteFunc(r.Findings, func(f report.Finding) bool {
			return !slices.ContainsFunc(f.Observed, func(message string) bool { return !unknown(r.ID, f.Cause, message) })
		})
		if len(r.Findings) == findings && len(r.Warnings) == warnings {
			continue
		}
		ids = append(ids, r.ID)
		if findings > 0 && len(r.Findings) == 0 {
			r.Status, r.Reason, r.BlockedBy = report.Skipped, reason, ""
		} else if r.Remaining == "" {
			r.Remaining = reason
		}
	}
	return ids
}

// withdrawSubstituted removes the findings that depend on a placeholder, and returns a note about the placeholders.
func (p *placeholders) withdrawSubstituted(results []runner.StaticResult) []string {
	if len(p.found) == 0 {
		return nil
	}
	const reason = "it depends on a value that is substituted later"
	var undecided []string
	for _, entry := range dependsOn {
		if slices.ContainsFunc(strings.Fields(entry.fields), func(field string) bool { return p.fields[field] }) {
			undecided = append(undecided, strings.Fields(entry.checks)...)
		}
	}
	withdraw(results, reason, func(id, cause, message string) bool {
		cause, _, _ = strings.Cut(cause, "/")
		return slices.Contains(undecided, id) || slices.Contains(undecided, id+"/"+cause) || !namesHosts(id) && p.quotedIn(message)
	})
	for i, r := range results { // a stand-in proves no pass
		if r.Remaining == "" && slices.ContainsFunc(undecided, func(entry string) bool { return strings.HasPrefix(entry, r.ID) }) {
			results[i].Remaining = reason
		}
	}
	return []string{plain(fmt.Sprintf("Not checked: what depends on %s. Vault and Kubernetes do not expand placeholders, so your deployment "+
		"must substitute them. To check the values, pass its output, such as that of flux envsubst.", english.ListFirst(slices.Sorted(maps.Keys(p.found)), 10)))}
}
