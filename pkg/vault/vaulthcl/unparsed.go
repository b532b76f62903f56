package vaulthcl

import "regexp"

// These patterns recognize configuration in texts that do not parse, such as scripts, templates and broken files.
var (
	stanzaHeader  = regexp.MustCompile(`(?m)^[ \t]*(\w+)[ \t]+\\?"(\w+)\\?"\s*\{`)
	serverSetting = regexp.MustCompile(`(?m)^[ \t{]*"?(listener|storage|ha_storage|seal|service_registration|api_addr|cluster_addr|disable_mlock)"?[ \t]*["{=:]`)
)

// Outline returns the stanzas in a text that does not parse. Their only setting is the tls_disable of a listener.
func Outline(file File, text string) (stanzas Blocks) {
	disabled := Settings(text, "tls_disable")
	for _, header := range stanzaHeader.FindAllStringSubmatch(text, -1) {
		b := Block{Name: header[1], Type: header[2], File: file}
		if b.Name == "listener" && len(disabled) > 0 {
			b.Attributes = Attributes{"tls_disable": disabled[0]}
		}
		stanzas = append(stanzas, b)
	}
	return stanzas
}

// IsServerConfig reports whether a text, valid or not, configures a Vault server. ConfigMaps also hold policies and
// agent templates.
func IsServerConfig(text string) bool {
	if serverSetting.MatchString(text) {
		return true
	}
	c := Load(map[string]string{"": text}) // such as JSON on one line
	return len(c.Listeners)+len(c.Storage)+len(c.HAStorage)+len(c.DeclaredSeals)+len(c.ServiceRegistration) > 0 ||
		c.Has("api_addr") || c.Has("cluster_addr") || c.Has("disable_mlock")
}

// Declares reports whether a text has a top-level setting or stanza. If the text does not parse, any occurrence of the
// name outside a comment counts.
func Declares(text, name string) bool {
	if root, err := Parse(File{}, text); err == nil {
		return root.Has(name)
	}
	return regexp.MustCompile(`(?m)^[^#/\n]*\b` + regexp.QuoteMeta(name) + `\b`).MatchString(text)
}
