package nextstart

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// This file determines the value that Vault uses for a setting that a flag or a variable can also provide.

// override lists the other sources of a setting. The flag takes precedence over the variables, and a variable that is not
// empty over the file.
type override struct {
	flag      string
	variables []string
	// isDefault means that the file takes precedence instead.
	isDefault bool
}

// overrides are by the name of a top-level setting, or by TYPE.NAME for one of a storage. Those of seals are in seals.yaml.
var overrides = map[string]override{
	"api_addr":      {variables: []string{apiAddrVariable}},
	"cluster_addr":  {variables: []string{clusterAddrVariable}},
	"disable_mlock": {variables: []string{mlockVariable}},
	"log_format":    {flag: "log-format", variables: []string{"VAULT_LOG_FORMAT"}},
	"log_level":     {flag: "log-level", variables: []string{"VAULT_LOG_LEVEL"}},
	"ui":            {variables: []string{"VAULT_UI"}},

	"consul.address":               {variables: []string{"CONSUL_HTTP_ADDR"}, isDefault: true},
	"postgresql.connection_url":    {variables: []string{"VAULT_PG_CONNECTION_URL"}},
	"raft.retry_join_as_non_voter": {variables: []string{"VAULT_RAFT_RETRY_JOIN_AS_NON_VOTER"}},
}

// Setting is the value that Vault uses at its next start.
type Setting struct {
	// Value is empty if nothing sets it, or if Known is false.
	Value string
	// Where names the flag, the variable or the file, and Variable is the name of the variable.
	Where, Variable string
	// Known is false if the value is filled in at startup, or if a source that takes precedence cannot be read.
	Known bool
	// InFile is true unless a flag or a variable provides the value, and Secret if a Secret does.
	InFile, Secret bool
}

// Enabled reports whether the value is known to be true.
func (s Setting) Enabled() bool { return vaulthcl.Attributes{"": s.Value}.Enabled("") }

// TopSetting returns the effective value of a top-level setting.
func (s *Start) TopSetting(name string) Setting {
	value, file := s.stanzas().Setting(name)
	return s.overridden(overrides[name], value, file)
}

// SettingOf returns the effective value of a setting of a storage or a seal.
func (s *Start) SettingOf(stanza vaulthcl.Block, name string) Setting {
	o := overrides[stanza.Type+"."+name]
	for _, one := range sealSettings[stanza.Type] {
		if one.Name == name {
			o = override{variables: one.Variables, isDefault: one.IsDefault}
		}
	}
	return s.overridden(o, stanza.Attributes[name], stanza.File)
}

func (s *Start) overridden(o override, inFile string, file vaulthcl.File) Setting {
	if value := s.flag(o.flag); value != "" {
		setting := Setting{Where: "flag -" + o.flag, Known: !strings.Contains(value, "$")}
		if setting.Known {
			setting.Value = value
		}
		return setting
	}
	pod := append(s.pods(), corev1.Pod{})[0]
	for _, name := range o.variables {
		if o.isDefault && inFile != "" {
			break
		}
		v := s.Variable(spellings(name)...)
		switch value := s.nextValue(pod, &running{err: errNotRunning}, name, "", vaulthcl.File{}); {
		case !value.known:
			return Setting{Where: "variable " + cmp.Or(v.Name, name), Variable: v.Name}
		case value.value != "":
			return Setting{Value: value.value, Where: value.where, Variable: v.Name, Known: true, Secret: v.Source.Kind == podspec.Secret}
		}
	}
	setting := Setting{Where: cmp.Or(file.Name, "Vault's configuration"), InFile: true}
	setting.Known = inFile == "" || podspec.Literal(inFile) && !s.substitutes(inFile)
	if setting.Known {
		setting.Value = inFile
	}
	return setting
}

// serverCommand matches the arguments of the command that starts Vault.
var serverCommand = regexp.MustCompile(`(^|\s)server[ \t][^;&|\n]*`)

// flag returns the last value of a flag in the command that starts Vault, or "".
func (s *Start) flag(name string) (value string) {
	if name == "" {
		return ""
	}
	script := inertText.ReplaceAllString(strings.ReplaceAll(s.Script(s.Vault()), "\\\n", " "), " ")
	flags := strings.Fields(strings.Join(serverCommand.FindAllString(withoutQuotes.Replace(script), -1), " "))
	for i, word := range flags {
		flag, joined, hasValue := strings.Cut(strings.TrimPrefix(word, "-"), "=")
		switch {
		case !strings.HasPrefix(word, "-") || strings.TrimPrefix(flag, "-") != name:
		case hasValue:
			value = joined
		case i+1 < len(flags):
			value = flags[i+1]
		}
	}
	return value
}

// Seals returns the enabled seals, including one that only VAULT_SEAL_TYPE configures.
func (s *Start) Seals() vaulthcl.Blocks {
	seals := slices.Clone(s.stanzas().Seals)
	switch kind := s.Variable(spellings("VAULT_SEAL_TYPE")...); {
	case kind.Value == "":
	case len(seals) == 0:
		seals = vaulthcl.Blocks{{Name: "seal", Type: kind.Value, File: vaulthcl.File{Name: kind.Origin()}}}
	case len(seals) == 1:
		seals[0].Type = kind.Value
	}
	return seals
}

// checkOverrides applies the rules of checkValues to the flags and the variables that replace a setting.
func (s *Start) checkOverrides(r *Report) {
	isStrictBool := func(value string) bool { _, err := strconv.ParseBool(value); return err == nil }
	check := func(name string, setting Setting, valid func(string) bool) {
		// A GitOps tool may substitute a placeholder.
		if setting.InFile || setting.Value == "" || valid(setting.Value) || strings.ContainsAny(setting.Value, "$<{") {
			return
		}
		shown := fmt.Sprintf("%.40q", setting.Value)
		if setting.Secret {
			shown = "its value"
		}
		r.failFor(invalidValue.Of(name).With(name+"="+shown), Settings, setting.Where, "%s is not a valid value for %s, so Vault would not start", shown, name)
	}
	for _, rule := range valueRules[""] {
		if strings.HasPrefix(rule.names, "log_") {
			check(rule.names, s.TopSetting(rule.names), rule.valid)
		}
	}
	check("ui", s.TopSetting("ui"), isStrictBool)
	if !s.isOpenBao() {
		check("disable_mlock", s.TopSetting("disable_mlock"), isStrictBool)
	}
}

// IsOwnAddress reports whether the host in a setting stands for the address of the pod or its node.
func IsOwnAddress(host string) bool { return host == podIP || host == "HOST_IP" }
