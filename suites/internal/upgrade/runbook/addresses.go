package runbook

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// listener is where Vault's pods serve the API.
type listener struct {
	service string // the headless Service of the StatefulSet
	port    int
	tls     bool
}

func (l listener) at(host string) string {
	if l.tls {
		return fmt.Sprintf("https://%s:%d", host, l.port)
	}
	return fmt.Sprintf("http://%s:%d", host, l.port)
}

// readAddresses determines how a command in Vault's container reaches its own Vault and the first pod.
// files are Vault's configuration files.
func (v *Vault) readAddresses(c corev1.Container, files map[string]string, l listener) {
	ca := podspec.LiteralVariable(c, "VAULT_CACERT")
	v.Unverified = l.tls && ca == "" && podspec.LiteralVariable(c, "VAULT_SKIP_VERIFY") == ""
	if mayRedirect(c) || !reachesOwnPod(podspec.LiteralVariable(c, "VAULT_ADDR"), l) {
		v.Address, v.Unverified = l.at("127.0.0.1"), l.tls
	}
	if v.Replicas < 2 || hasRetryJoin(files) {
		return
	}
	v.Leader = l.at(v.StatefulSet + "-0." + l.service)
	if l.tls {
		v.LeaderCA = cmp.Or(ca, certificateFile(files))
	}
}

// mayRedirect reports whether the CLI in a container may get its address from elsewhere than a literal VAULT_ADDR.
func mayRedirect(c corev1.Container) bool {
	if len(c.EnvFrom) > 0 && podspec.LiteralVariable(c, "VAULT_ADDR") == "" {
		return true
	}
	return slices.ContainsFunc(c.Env, func(e corev1.EnvVar) bool {
		return e.Name == "VAULT_AGENT_ADDR" || e.Name == "VAULT_ADDR" && e.ValueFrom != nil
	})
}

// reachesOwnPod is false for the address of a Service, or of the key service of a transit seal.
func reachesOwnPod(address string, l listener) bool {
	if address == "" {
		return l.at("127.0.0.1") == "https://127.0.0.1:8200" // the default of the CLI
	}
	if strings.Contains(address, "://$(") || strings.Contains(address, "://[$(") {
		return true // the name or IP address of the pod
	}
	parsed, err := url.Parse(address)
	return err == nil && vaulthcl.IsLoopback(parsed.Hostname())
}

func hasRetryJoin(files map[string]string) bool {
	return slices.ContainsFunc(vaulthcl.Load(files).Stanzas, func(b vaulthcl.Block) bool { return b.Has("retry_join") })
}

// certificateFile is the listener's certificate, which also verifies a pod with the same certificate or chain.
func certificateFile(files map[string]string) string {
	for _, listener := range vaulthcl.Load(files).Listeners {
		if path := listener.Attributes["tls_cert_file"]; path != "" {
			return path
		}
	}
	return ""
}
