package nextstart

import (
	"cmp"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

var (
	// CredentialSettings are the settings of a storage, seal, retry_join, service_registration or telemetry block whose
	// value is a credential.
	CredentialSettings = []string{
		"secret_key", "session_token", "client_secret", "token", "password", "pin", "accountkey", "auth_info", "auth_token",
		"leader_client_key", "circonus_api_token", "current_key", "previous_key", "access_secret",
	}
	// CredentialVariables are the variables that replace such a setting.
	CredentialVariables = []string{
		"AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_SESSION_TOKEN", "AZURE_CLIENT_SECRET", "AZURE_ACCOUNT_KEY", "ALICLOUD_SECRET_KEY",
		"VAULT_TOKEN", "BAO_TOKEN", "VAULT_TRANSIT_SEAL_TOKEN", "VAULT_HSM_PIN", "BAO_HSM_PIN", "CONSUL_HTTP_TOKEN", "PGPASSWORD",
		"VAULT_MYSQL_PASSWORD", "ETCD_PASSWORD", "COUCHDB_PASSWORD", "OS_PASSWORD", "AZURE_CLIENT_CERTIFICATE_PASSWORD",
	}

	// embeddedCredential matches the password in a URL, and in the key=value pairs of PostgreSQL and auto_join.
	embeddedCredential = regexp.MustCompile(`://[^:/@\s]*:([^@\s]+)@|\b(?:password|secret_access_key|secret_key|access_key_secret|api_token|token)=\s*["']?([^\s"'&]+)`)
	// credentialFile matches a private key in PEM format, also within the JSON key of a service account, and AWS's
	// credentials file.
	credentialFile = regexp.MustCompile(`-----BEGIN [A-Z ]*PRIVATE KEY-----(?:\s|\\n)+[A-Za-z0-9+/]{20}|(?m)^\s*aws_secret_access_key\s*=\s*[\w/+]`)
	// credentialPlaceholder matches a reference to a credential. Unlike placeholder, it permits the symbols and capitals
	// of a random value.
	credentialPlaceholder = regexp.MustCompile(`^\$|\$([{(]|$)|\{\{|^(<.*>|%\w+%|@\w+@|[A-Z_]+|__\w+__)$|^(vault:|bao:|ref\+|ENC\[|env://|file://)`)
	assignedCredential    = regexp.MustCompile(`\b(` + strings.Join(CredentialVariables, "|") + `)=["']?([^\s"';$` + "`" + `\\]+)`)
)

// CheckCredentials reports credentials that are outside a Secret, connections to the seal or the storage that disclose
// them, and listeners that accept forged ones.
func (s *Start) CheckCredentials(live *Running) Report {
	var r Report
	config := s.Config()
	next := parse(config)
	for _, f := range slices.Concat(config.Files, config.Scripted) {
		if root, err := vaulthcl.Parse(vaulthcl.File{Name: f.Name()}, string(f.Data)); err == nil && !f.InSecret() {
			s.checkStanzaCredentials(&r, root.Blocks.Named("storage", "backend", "ha_storage", "ha_backend", "seal", "kms", "hsm", "service_registration", "telemetry"))
		}
	}
	for _, c := range slices.Concat(s.Spec.InitContainers, s.Spec.Containers) {
		s.checkContainerCredentials(&r, c)
	}
	files, _ := s.MountedFiles(s.Vault())
	for _, f := range files {
		if !f.InSecret() && credentialFile.Match(f.Data) && !f.IsConfig() {
			r.failFor(plainCredential.Of(f.Key).With(f.Path), Credentials, f.Name(), "has a private key or a credential, which anyone who can read the ConfigMap can use")
		}
	}
	for _, b := range slices.Concat(next.EffectiveStorage(), next.HAStorage, next.DeclaredSeals, next.ServiceRegistration) {
		s.checkConnection(&r, b, next, live)
	}
	if kind := s.Variable(spellings("VAULT_SEAL_TYPE")...); kind.Value != "" && len(next.Seals) == 0 {
		s.checkConnection(&r, vaulthcl.Block{Name: "seal", Type: kind.Value, File: vaulthcl.File{Name: kind.Origin()}}, next, live)
	}
	for _, l := range vaulthcl.TCPListeners(next.Listeners) {
		checkForwardedHeaders(&r, l)
	}
	return r
}

var anyAddress = regexp.MustCompile(`(^|[\s,])(0\.0\.0\.0|::)/0($|[\s,])`)

// checkForwardedHeaders reports a listener that accepts from any client the headers that only a proxy may set. A
// NetworkPolicy may admit only the proxy, but the header with a certificate replaces a login.
func checkForwardedHeaders(r *Report, l vaulthcl.Listener) {
	const setting = "x_forwarded_for_authorized_addrs"
	switch {
	case l.Loopback || !anyAddress.MatchString(strings.Join(append([]string{l.Attributes[setting]}, l.Lists[setting]...), ",")):
	case l.Attributes["x_forwarded_for_client_cert_header"] != "":
		r.failFor(forgedCertificate.Of(l.Address), Credentials, l.File.Name, "%s of the listener on %s includes every address, so any client can log in with another's certificate by sending it in x_forwarded_for_client_cert_header", setting, l.Address)
	default:
		r.Warn("%s: %s of the listener on %s includes every address, so any client can forge its address for the audit log and for CIDR restrictions", l.File.Name, setting, l.Address)
	}
}

func (s *Start) isCredential(value string) bool {
	return value != "" && !credentialPlaceholder.MatchString(value) && !s.substitutes(value)
}

// embedsCredential reports whether an address or a list of arguments contains a credential.
func (s *Start) embedsCredential(value string) bool {
	return slices.ContainsFunc(embeddedCredential.FindAllStringSubmatch(value, -1), func(m []string) bool { return s.isCredential(m[1] + m[2]) })
}

func (s *Start) checkStanzaCredentials(r *Report, blocks vaulthcl.Blocks) {
	for _, b := range blocks {
		for _, name := range slices.Sorted(maps.Keys(b.Attributes)) {
			value, named := b.Attributes[name], slices.Contains(CredentialSettings, name) || b.Type == "aead" && name == "key"
			if named && s.isCredential(value) || s.embedsCredential(value) || credentialFile.MatchString(value) {
				r.failFor(plainCredential.Of(cmp.Or(b.Type, b.Name)+"/"+name).With(b.Name), Credentials, b.File.Name, "%s of %s has a credential in plain text, which anyone who can read the manifests can use", name, b)
			}
		}
		s.checkStanzaCredentials(r, b.Blocks)
	}
}

func (s *Start) checkContainerCredentials(r *Report, c corev1.Container) {
	for _, v := range s.Variables(c) {
		named := slices.Contains(CredentialVariables, v.Name) && s.isCredential(v.Value)
		if v.Source.Kind != podspec.Secret && (named || strings.HasSuffix(v.Name, "_PG_CONNECTION_URL") && s.embedsCredential(v.Value)) {
			r.failFor(plainCredential.Of(v.Name).With(c.Name), Credentials, v.Origin(), "container %s gets this credential in plain text, which anyone who can read the manifests can use", c.Name)
		}
	}
	for _, m := range assignedCredential.FindAllStringSubmatch(strings.Join(slices.Concat(c.Command, c.Args), " "), -1) {
		if s.isCredential(m[2]) {
			r.failFor(plainCredential.Of(m[1]).With(c.Name), Credentials, "the command of container "+c.Name, "sets %s to a credential in plain text, which anyone who can read the manifests can use", m[1])
		}
	}
}

// transitTLSSettings replace all TLS variables of a transit seal if the stanza has any of them.
var transitTLSSettings = []string{"tls_ca_cert", "tls_client_cert", "tls_client_key", "tls_server_name", "tls_skip_verify"}

// checkConnection reports a stanza that disables TLS or the verification of the certificate. A backend that merely
// defaults to plaintext, such as Consul's local agent, is not reported: Vault encrypts what it stores.
func (s *Start) checkConnection(r *Report, b vaulthcl.Block, next stanzas, live *Running) {
	exposed := "the credentials of the connection"
	if _, isSeal := sealSettings[b.Type]; isSeal {
		exposed = "its credentials and the key that decrypts Vault's root key"
	}
	where, skips := b.File.Name, b.Enabled("tls_skip_verify")
	if v := s.Variable(spellings("VAULT_SKIP_VERIFY")...); b.Type == "transit" && !slices.ContainsFunc(transitTLSSettings, b.Has) {
		skips, _ = strconv.ParseBool(v.Value)
		where = v.Origin()
	}
	address, how := s.plaintextConnection(b)
	if skips && how == "" {
		r.failFor(unverified.Of(b.Type).With(b.Name), Credentials, where, "tls_skip_verify of %s is true, so any server that intercepts the connection obtains %s", b, exposed)
	}
	host := ""
	if u := ParseEndpoint(address); u != nil {
		host = u.Hostname()
	}
	if how == "" || vaulthcl.IsLoopback(host) || host == podIP || live.traits.Mesh != "" || strings.HasSuffix(host, "."+s.Namespace+target.StandInSuffix+".svc") {
		return
	}
	const message = "%s %s, which sends %s over the network unencrypted"
	// For manifests it is always a finding, so that an accepted TLS-05 does not let a change add such a connection.
	if listeners := vaulthcl.TCPListeners(next.Listeners); len(live.pods) > 0 && len(listeners) > 0 && !slices.ContainsFunc(listeners, func(l vaulthcl.Listener) bool { return !l.Plaintext }) {
		r.Warn("%s: "+message, b.File.Name, b, how, exposed) // TLS-05 reports that this Vault does not use TLS at all
	} else {
		r.failFor(unencrypted.Of(b.Type).With(b.Name), Credentials, b.File.Name, message, b, how, exposed)
	}
}

// plaintextConnection returns the address of a stanza and the setting that disables TLS for it; empty if none does.
func (s *Start) plaintextConnection(b vaulthcl.Block) (address, how string) {
	variable := func(name string) string {
		if v := s.nextValue(corev1.Pod{}, &running{err: errNotRunning}, name, "", vaulthcl.File{}); v.known {
			return v.value
		}
		return ""
	}
	switch b.Type {
	case "transit":
		address, how = cmp.Or(b.Attributes["address"], variable("VAULT_ADDR")), "has an address with http://"
	case "awskms":
		address, how = cmp.Or(variable("AWS_KMS_ENDPOINT"), b.Attributes["endpoint"]), "has an endpoint with http://"
	case "s3", "dynamodb", "couchdb":
		address, how = b.Attributes["endpoint"], "has an endpoint with http://"
		if b.Enabled("disable_ssl") && !strings.HasPrefix(address, "https://") {
			return address, "sets disable_ssl"
		}
	case "mysql":
		if b.Enabled("plaintext_connection_allowed") && b.Attributes["tls_ca_file"] == "" {
			return cmp.Or(b.Attributes["address"], "127.0.0.1"), "sets plaintext_connection_allowed"
		}
	case "postgresql", "cockroachdb":
		address = cmp.Or(variable("VAULT_PG_CONNECTION_URL"), b.Attributes["connection_url"])
		if u, err := url.Parse(address); err == nil && u.Host != "" && u.Query().Get("sslmode") == "disable" {
			return u.Host, "has sslmode=disable in its connection_url"
		}
		return "", ""
	}
	if !strings.HasPrefix(address, "http://") {
		return "", ""
	}
	return address, how
}
