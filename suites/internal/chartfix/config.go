package chartfix

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

var (
	// publicSetting matches the assignments that cannot hold a credential.
	publicSetting = regexp.MustCompile(`^ *(\S+ = ("(true|false|\d|\d+(ms|[smh])|provider=k8s .*)"|\["max-age.*)|(\w*(_file|addr|address|path|_id|_name|servername|` +
		`scheme|_version|namespace|region)|(log|max|min)_\w+|x_forwarded\w+|project|key_ring|crypto_key|bucket|plugin_directory) = [^@?]*)$`)
	configSetting = regexp.MustCompile(`(?m)^.* = .*$`)
	// forChart adapts HCL to the chart, which evaluates it as a template and recognizes only an unquoted disable_mlock.
	forChart = strings.NewReplacer("{{", `{{ "{{" }}`, `= "true"`, "= true", `= "false"`, "= false", "{\n}", "{}")
)

// fixConfig returns the chart's Vault configuration without the open findings; empty if it needs no change. It closes
// TLS-05 if a listener already has TLS, because a new certificate would break its clients.
func fixConfig(text, name string, replicas int, open map[string]bool, redact bool) string {
	const tls = "/vault/certs/"
	root, err := vaulthcl.Parse(vaulthcl.File{}, text)
	before, listeners := root.HCL(), root.Blocks.Named("listener").OfType("tcp")
	plaintext := err == nil && !slices.ContainsFunc(listeners, func(l vaulthcl.Block) bool { return !l.Enabled("tls_disable") })
	open["TLS-05"] = open["TLS-05"] && plaintext
	for i := range root.Blocks {
		b := &root.Blocks[i]
		if b.Type == "tcp" && open["TLS-05"] {
			delete(b.Attributes, "tls_disable")
			b.Attributes["tls_cert_file"], b.Attributes["tls_key_file"] = tls+"tls.crt", tls+"tls.key"
		}
		if b.Type == "raft" && open["OPS-21"] && replicas > 1 && !b.Has("performance_multiplier") {
			b.Attributes["performance_multiplier"] = "1"
		}
		if b.Type == "raft" && open["OPS-26"] && plaintext && !b.Has("retry_join") {
			for pod := range replicas {
				address := fmt.Sprintf("http://%s-%d.%[1]s-internal:8200", name, pod)
				b.Blocks = append(b.Blocks, vaulthcl.Block{Name: "retry_join", Attributes: vaulthcl.Attributes{"leader_api_addr": address}})
			}
		}
		for _, join := range b.Blocks.Named("retry_join").Where(func(vaulthcl.Block) bool { return open["TLS-05"] }) {
			join.Attributes["leader_ca_cert_file"] = tls + "ca.crt"
			if join.Has("auto_join") {
				join.Attributes["auto_join_scheme"] = "https"
			} else {
				join.Attributes["leader_api_addr"] = strings.Replace(join.Attributes["leader_api_addr"], "http:", "https:", 1)
			}
			if join.Has("leader_tls_servername") || !strings.Contains(join.Attributes["leader_api_addr"], "."+name+"-internal:") {
				join.Attributes["leader_tls_servername"] = name
			}
		}
	}
	if open["manual-unseal"] && !root.Has("seal") {
		root.Blocks = append(root.Blocks, vaulthcl.Block{Name: "seal", Type: "awskms", Attributes: vaulthcl.Attributes{"kms_key_id": "alias/vault-unseal"}})
	}
	if open["active-label-never-set"] && !root.Has("service_registration") {
		root.Blocks = append(root.Blocks, vaulthcl.Block{Name: "service_registration", Type: "kubernetes"})
	}
	if root.Has("disable_mlock") && (open["ISO-04"] || open["mlock-not-permitted"]) { // mlock requires a capability
		root.Attributes["disable_mlock"] = "true"
	}
	if open["verbose-log-level"] && root.Has("log_level") {
		root.Attributes["log_level"] = "info"
	}
	if err != nil || root.HCL() == before {
		return ""
	}
	if root.Enabled("disable_mlock") { // every chart adds it, and before 0.32 even if the values have it
		delete(root.Attributes, "disable_mlock")
	}
	return forChart.Replace(configSetting.ReplaceAllStringFunc(root.HCL(), func(line string) string {
		if setting, _, _ := strings.Cut(line, " = "); redact && !publicSetting.MatchString(line) {
			return setting + " = <UNCHANGED>"
		}
		return line
	}))
}
