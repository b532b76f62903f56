package nextstart

import (
	"cmp"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpproxy"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// endpoints are the settings with the address of a storage or a seal, by its kind. Their values may contain a password.
var endpoints = map[string]setting{
	"postgresql": {name: "connection_url", variable: "VAULT_PG_CONNECTION_URL"},
	"consul":     {name: "address", variable: "CONSUL_HTTP_ADDR"},
	"mysql":      {name: "address"},
	"transit":    {name: "address", variable: "VAULT_ADDR"},
}

// checkEndpoints reports a storage or a seal whose address has changed to a Service that does not exist, or to another
// PostgreSQL database. Any other new address may lead to the same data.
func (s *Start) checkEndpoints(r *Report, c Cluster, next stanzas, live *Running) {
	current := live.current()
	for _, one := range slices.Concat(next.EffectiveStorage(), next.Seals) {
		e, has := endpoints[one.Type]
		if !has {
			continue
		}
		loaded, _ := slices.Concat(current.config.Storage, current.config.Seals).OfType(one.Type).Last()
		now := effective{one.Attributes[e.name], one.File.Name, podspec.Literal(one.Attributes[e.name]) || e.name == "connection_url"}
		before, known := loaded.Attributes[e.name], current.hasConfig()
		// The variable of PostgreSQL overrides the file, and the others are only defaults.
		if e.variable != "" && (one.Type == "postgresql" || now.value == "") {
			if v := s.nextValue(corev1.Pod{}, current, e.variable, "", vaulthcl.File{}); v.value != "" || !v.known {
				now = v
			}
		}
		if e.variable != "" && (one.Type == "postgresql" || before == "" && known) {
			before, known = current.value(e.variable, before)
		}
		to, from := ParseEndpoint(now.value), ParseEndpoint(before)
		if !now.known || to == nil || !podspec.Literal(to.Host+to.Path) || known && from != nil && from.Host == to.Host && from.Path == to.Path {
			continue
		}
		_, _, err := s.serviceOf(c, live, to.Hostname())
		if current.declared {
			err = nil // other manifests may have the Service
		}
		switch changed := known && from != nil && (!current.declared || podspec.Literal(from.Host+from.Path)); {
		case changed && one.Type == "postgresql" && from.Path != to.Path:
			r.fail("database-changed", Storage, now.where, "the database in %s is %q, but the pods run with %q, so a restarted pod would not find Vault's data", e.name, strings.TrimPrefix(to.Path, "/"), strings.TrimPrefix(from.Path, "/"))
		case changed && err != nil && !errors.Is(err, errUnknown):
			r.fail("host-unreachable/"+e.name, Settings, now.where, "%s of %s names host %s, but the pods run with %s, and %v", e.name, one, to.Host, from.Host, err)
		case changed:
			r.Warn("%s: %s of %s names host %s, but the pods run with %s; confirm that it leads to the same data before a pod restarts", now.where, e.name, one, to.Host, from.Host)
		case err != nil && !errors.Is(err, errUnknown):
			r.Warn("%s: %s of %s names host %s, but %v", now.where, e.name, one, to.Host, err)
		}
	}
}

// checkProxy warns about a connection within the cluster that Vault sends to an HTTP proxy, which may not reach it.
func (s *Start) checkProxy(r *Report, next stanzas) {
	read := func(name string) Setting {
		return s.overridden(override{variables: []string{strings.ToUpper(name), name}}, "", vaulthcl.File{})
	}
	except, addresses := read("no_proxy"), []string{}
	for _, b := range slices.Concat(s.Seals(), next.EffectiveStorage()) {
		addresses = append(addresses, s.SettingOf(b, "address").Value)
	}
	for _, join := range joinsOf(next) {
		addresses = append(addresses, join.LeaderAddress)
	}
	if except.Value == "" { // Kubernetes auth and auto_join may use any name or address of the API server
		addresses = append(addresses, "https://kubernetes.default.svc")
	}
	inCluster := regexp.MustCompile(`^[\w-]+$|\.svc(\.|$)|\.(` + regexp.QuoteMeta(s.Namespace) + `|` + regexp.QuoteMeta(s.workload.service) + `)$`)
	proxyFor := (&httpproxy.Config{HTTPProxy: "any", HTTPSProxy: "any", NoProxy: except.Value}).ProxyFunc()
	for _, address := range addresses {
		u := cmp.Or(ParseEndpoint(address), &url.URL{})
		via := read(u.Scheme + "_proxy")
		proxy, _ := proxyFor(u)
		if proxy != nil && via.Value != "" && except.Known && podspec.Literal(except.Value+u.Host) && inCluster.MatchString(u.Hostname()) {
			r.Warn("%s: Vault connects to %s through the proxy, which may not reach it: add the cluster to NO_PROXY", via.Where, u.Hostname())
			return
		}
	}
}

// ParseEndpoint parses a URL or HOST:PORT. It returns nil for anything else, and for a URL in which an unescaped
// password could have become part of the host or the path.
func ParseEndpoint(address string) *url.URL {
	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil || u.Hostname() == "" || strings.ContainsAny(u.Host+u.Path, "@= ") || u.User == nil && strings.Contains(address, "@") {
		return nil
	}
	return u
}
