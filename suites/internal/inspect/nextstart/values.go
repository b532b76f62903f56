package nextstart

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-secure-stdlib/parseutil"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

var (
	isBool     = regexp.MustCompile(`^(-?\d+|[tTfF]|true|True|false|False)$`).MatchString
	isNumber   = regexp.MustCompile(`^-?[\d.]+(e\+?\d+)?$`).MatchString
	isDuration = regexp.MustCompile(`^-?(\d+(\.\d+)?d?|(\d*\.?\d+(ns|us|µs|ms|s|m|h))+)$`).MatchString
	isVersion  = regexp.MustCompile(`^tls1[0-3]$`).MatchString
)

// valueRule lists settings for which Vault refuses to start with an invalid value. None is a credential.
type valueRule struct {
	names string
	valid func(string) bool
}

// valueRules are by the name of the stanza, or its type for a storage. The top level has no name.
var valueRules = map[string][]valueRule{
	"": {
		{"default_lease_ttl max_lease_ttl default_max_request_duration", isDuration},
		{"ui disable_mlock disable_cache disable_clustering raw_storage_endpoint introspection_endpoint enable_response_header_hostname enable_response_header_raft_node_id", isBool},
		{"log_level", regexp.MustCompile(`^(?i)\s*(trace|debug|notice|info|warn|warning|err|error|off)\s*$`).MatchString},
		{"log_format", regexp.MustCompile(`^(?i)\s*(standard|json)\s*$`).MatchString},
	},
	"listener": {
		{"tls_min_version tls_max_version", isVersion},
		{"max_request_duration http_read_timeout http_read_header_timeout http_write_timeout http_idle_timeout", isDuration},
		{"max_request_size x_forwarded_for_hop_skips", isNumber},
		{"tls_disable tls_require_and_verify_client_cert tls_disable_client_certs require_request_header x_forwarded_for_reject_not_authorized x_forwarded_for_reject_not_present", isBool},
		{"proxy_protocol_behavior", regexp.MustCompile(`^(use_always|allow_authorized|deny_unauthorized)$`).MatchString},
	},
	raft: {
		{"max_entry_size performance_multiplier snapshot_threshold trailing_logs", isNumber},
		{"autopilot_reconcile_interval autopilot_update_interval", isDuration},
		{"retry_join_as_non_voter", isBool},
	},
	"seal":      {{"disabled", isBool}},
	"telemetry": {{"prometheus_retention_time", isDuration}},
}

// legacyValues are the settings whose findings an acceptance of the entire check covers.
var legacyValues = []string{"tls_min_version", "tls_max_version", "default_lease_ttl", "max_lease_ttl", "max_request_duration"}

// ValidatedSettings returns the names of the settings and variables whose values are validated.
func ValidatedSettings() (names []string) {
	for _, rules := range valueRules {
		for _, rule := range rules {
			names = append(names, strings.Fields(rule.names)...)
		}
	}
	for _, one := range slices.Concat(slices.Collect(maps.Values(sealSettings))...) {
		names = append(names, one.Variables...)
	}
	slices.Sort(names)
	return names
}

// checkValues reports settings that are valid HCL, but that Vault rejects.
func (s *Start) checkValues(r *Report, next stanzas) {
	for _, one := range slices.Concat(next.Files, next.Listeners, next.EffectiveStorage(), next.DeclaredSeals, next.Stanzas.Named("telemetry")) {
		rules := valueRules[one.Name]
		if one.Type == raft {
			rules = valueRules[raft]
		}
		for _, rule := range rules {
			for name := range strings.FieldsSeq(rule.names) {
				if value := one.Attributes[name]; value != "" && !rule.valid(value) && podspec.Literal(value) && !s.ignores(one, name) && !s.substitutes(value) {
					cause := invalidValue.Of(name).With(fmt.Sprintf("%s=%.40s", name, value))
					cause.Legacy = slices.Contains(legacyValues, name)
					fails := "Vault"
					if one.Type == raft { // some settings are parsed only when the pod is unsealed
						fails = "Vault's storage"
					}
					r.failFor(cause, Settings, one.File.Name, "%.40q is not a valid value for %s, so %s would not start", value, name, fails)
				}
			}
		}
	}
	checkLeaseTTLs(r, next)
	s.checkListenerSettings(r, next)
}

// ignores reports whether Vault may never validate a setting.
func (s *Start) ignores(b vaulthcl.Block, name string) bool {
	switch name {
	case "tls_min_version", "tls_max_version":
		return b.Enabled("tls_disable") || !podspec.Literal(b.Attributes["tls_disable"])
	case "log_level", "log_format":
		v := s.Variable(spellings("VAULT_" + strings.ToUpper(name))...)
		return v.Name != "" || v.Err != nil || s.scriptsMention(strings.ReplaceAll(name, "_", "-"))
	}
	return false
}

// defaultTTL is the default of both default_lease_ttl and max_lease_ttl.
const defaultTTL = 768 * time.Hour

func checkLeaseTTLs(r *Report, next stanzas) {
	var ttls [2]time.Duration
	var where string
	for i, name := range []string{"default_lease_ttl", "max_lease_ttl"} {
		for _, root := range next.Files { // of several files, Vault takes the larger value
			ttl, err := parseutil.ParseDurationSecond(root.Attributes[name])
			if err != nil || next.incomplete != nil {
				return
			} else if ttl > ttls[i] {
				ttls[i], where = ttl, root.File.Name
			}
		}
	}
	if lease, most := cmp.Or(ttls[0], defaultTTL), cmp.Or(ttls[1], defaultTTL); lease > most {
		r.failFor(conflict.Of("lease-ttl"), Settings, where, "default_lease_ttl (%s) is larger than max_lease_ttl (%s), so Vault would not start; both default to 768h", lease, most)
	}
}

func (s *Start) checkListenerSettings(r *Report, next stanzas) {
	for _, b := range next.Listeners {
		if b.Type != "tcp" && b.Type != "unix" && b.Attributes["type"] == "" && podspec.Literal(b.Label) {
			r.failFor(unknownType.Of("listener").With(b.Type), Settings, b.File.Name, "has a listener of the unknown type %q, so Vault would not start: use tcp or unix", b.Type)
		}
	}
	all, known := tcpListeners(next.Listeners)
	varies := s.Config().Varies // Vault then loads only one of the alternatives
	for i, l := range all {
		fail := func(name, problem string, args ...any) {
			r.failFor(conflict.Of(name).With(l.Address), Settings, l.File.Name, "the listener on %s "+problem+", so Vault would not start", append([]any{l.Address}, args...)...)
		}
		if _, _, err := net.SplitHostPort(l.Address); err != nil && podspec.Literal(l.Address) && !s.substitutes(l.Address) {
			r.failFor(invalidValue.Of("address").With(l.Address), Settings, l.File.Name, "the listener's address %.80q is not in HOST:PORT format, so Vault would not start", l.Address)
		}
		if suite := unknownCipherSuite(l.Attributes["tls_cipher_suites"]); suite != "" {
			r.failFor(invalidValue.Of("tls_cipher_suites").With(suite), Settings, l.File.Name, "tls_cipher_suites has the unknown suite %.60q, so Vault would not start", suite)
		}
		if !known {
			continue
		}
		earlier := slices.DeleteFunc(slices.Clone(all[:i]), func(other vaulthcl.Listener) bool {
			return varies && other.File.Order == l.File.Order && (other.File.Name != l.File.Name || other.Line == l.Line)
		})
		if slices.ContainsFunc(earlier, func(other vaulthcl.Listener) bool { return other.Address == l.Address }) {
			r.failFor(legacy(conflict.Of("listeners").With(l.Address)), Settings, l.File.Name, "has a second listener on %s, so Vault would not start", l.Address)
		} else if j := slices.IndexFunc(earlier, func(other vaulthcl.Listener) bool { return overlap(l, other) }); j >= 0 {
			fail("listeners", "uses the same port as the listener on %s", earlier[j].Address)
		}
		if disable := l.Attributes["tls_disable"]; l.Plaintext || disable != "" && !isBool(disable) {
			continue
		}
		if (l.Attributes["tls_cert_file"] == "" || l.Attributes["tls_key_file"] == "") && l.Attributes["tls_acme_ca_directory"] == "" && !l.Has("tls_acme_domains") {
			r.failFor(legacy(missingSetting.Of("listener").With(l.Address)), Settings, l.File.Name, "the listener on %s has neither tls_disable nor tls_cert_file and tls_key_file, so Vault would not start", l.Address)
		}
		if oldest, newest := cmp.Or(l.Attributes["tls_min_version"], "tls12"), l.Attributes["tls_max_version"]; isVersion(oldest) && isVersion(newest) && newest < oldest {
			fail("tls-versions", "has tls_max_version %s, which is below its minimum %s", newest, oldest)
		}
		if l.Enabled("tls_disable_client_certs") && l.Enabled("tls_require_and_verify_client_cert") {
			fail("client-certificates", "sets both tls_disable_client_certs and tls_require_and_verify_client_cert")
		}
	}
}

// overlap reports whether one listener's wildcard address includes that of the other. Vault binds 0.0.0.0 for IPv4 only.
func overlap(a, b vaulthcl.Listener) bool {
	includes := func(wide, narrow string) bool {
		return wide == "" || wide == "::" || wide == "0.0.0.0" && net.ParseIP(narrow).To4() != nil
	}
	return a.Port == b.Port && (includes(a.Host, b.Host) || includes(b.Host, a.Host))
}

var cipherSuiteName = regexp.MustCompile(`^[\w-]+$`)

// unknownCipherSuite returns the first name in a list that Vault does not know. It accepts Go's names, including the
// older ones of ChaCha20.
func unknownCipherSuite(list string) string {
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		known := slices.ContainsFunc(slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()), func(suite *tls.CipherSuite) bool {
			return suite.Name == name || suite.Name == name+"_SHA256" && strings.HasSuffix(name, "POLY1305")
		})
		if !known && cipherSuiteName.MatchString(name) && (strings.Contains(name, "_WITH_") || strings.Contains(name, "-")) {
			return name
		}
	}
	return ""
}
