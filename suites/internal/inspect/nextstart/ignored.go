package nextstart

import (
	_ "embed"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

//go:embed known_settings.hcl
var knownSettingsText string
var knownSettings, _ = vaulthcl.Parse(vaulthcl.File{}, knownSettingsText)

// place is an entry of knownSettings, with its description in messages.
type place struct{ stanza, description string }

// sharedPlaces have the same settings in Vault and OpenBao, apart from those that only one of them knows.
var sharedPlaces = []place{
	{"top", "at the top level"},
	{"listener", "directly in a listener"},
	{"listener.telemetry", "in the telemetry block of a listener"},
	{"listener.profiling", "in the profiling block of a listener"},
	{"listener.inflight_requests_logging", "in the inflight_requests_logging block of a listener"},
	{"telemetry", "in the top-level telemetry stanza"},
	{raft, `directly in storage "raft"`},
	{"retry_join", "in a retry_join block"},
}

// reads reports whether Vault reads a setting in a stanza of knownSettings.
func reads(stanza, name string) bool {
	return slices.ContainsFunc(strings.Fields(knownSettings.Attributes[stanza]), func(pattern string) bool {
		matches, _ := path.Match(pattern, name)
		return matches
	})
}

// rightPlace returns where a setting belongs that Vault ignores in a stanza; empty if it is read there, or is unknown.
func rightPlace(stanza, name string) string {
	if reads(stanza, name) || !slices.ContainsFunc(sharedPlaces, func(p place) bool { return p.stanza == stanza }) {
		return ""
	}
	for _, p := range sharedPlaces {
		if reads(p.stanza, name) {
			return p.description
		}
	}
	return ""
}

// forEachSetting visits the settings of blocks at any depth, each with the name of its stanza in knownSettings.
func forEachSetting(blocks vaulthcl.Blocks, parent string, visit func(b vaulthcl.Block, stanza, name string)) {
	for _, b := range blocks {
		stanza := b.Name
		switch {
		case parent == "":
			stanza = "top"
		case parent == "listener":
			stanza = parent + "." + b.Name
		case parent == "top" && knownSettings.Has(b.Type):
			stanza = b.Type
		}
		for _, name := range b.Names() {
			visit(b, stanza, name)
		}
		forEachSetting(b.Blocks, stanza, visit)
	}
}

// warnAboutMisplaced reports the settings that are in the wrong block, and therefore have no effect.
func (s *Start) warnAboutMisplaced(r *Report, next stanzas) {
	product := "Vault"
	if s.isOpenBao() {
		product = "OpenBao"
	}
	forEachSetting(next.Files, "", func(b vaulthcl.Block, stanza, name string) {
		if right := rightPlace(stanza, name); right != "" {
			r.Warn("%s: %s ignores the setting %.60s at line %d, because it belongs %s: remove it, or move it there if you want it to take effect",
				b.File.Name, product, name, b.Lines[name], right)
		}
	})
}

// unexpanded matches a reference to a variable, and the placeholders that the start script of HashiCorp's chart replaces.
var unexpanded = regexp.MustCompile(`\$\{\w+\}|\$\(\w+\)|\$[A-Z]+_[A-Z_]+\b|\b(HOSTNAME|POD_IP|HOST_IP)\b`)

// warnAboutIgnored reports the settings that Vault does not know, and the variables that nothing expands.
func (s *Start) warnAboutIgnored(r *Report, next stanzas) {
	image := s.Vault().Image
	rendered := len(s.Generators()) > 0 || !podspec.OfficialImage.MatchString(image) ||
		slices.ContainsFunc([]string{"envsubst", "eval", "awk", "templat", `\$`}, s.scriptsMention)
	forEachSetting(next.Files, "", func(b vaulthcl.Block, stanza, name string) {
		if knownSettings.Has(stanza) && !s.isOpenBao() && !reads(stanza, name) && rightPlace(stanza, name) == "" {
			r.Warn("%s: Vault ignores the unknown setting %.60s at line %d: check its spelling and its stanza", b.File.Name, name, b.Lines[name])
		}
		if name == reloadInterval && withoutReloadInterval.MatchString(image) {
			r.Warn("%s: Vault ignores %s at line %d before version 2.2", b.File.Name, name, b.Lines[name])
		}
		if name == "cloud" && podspec.OfficialImage.MatchString(image) && !withoutReloadInterval.MatchString(image) {
			r.Warn("%s: Vault ignores cloud at line %d from version 2.2 on: remove that stanza", b.File.Name, b.Lines[name])
		}
		reference := unexpanded.FindString(b.Attributes[name])
		byKubelet := b.File.Path == "" && strings.HasPrefix(reference, "$(")
		if reference != "" && !rendered && !byKubelet && !s.substitutes(reference) {
			r.Warn("%s: Vault does not expand %.60s in %.60s at line %d: write the value, or replace it in a start script", b.File.Name, reference, name, b.Lines[name])
		}
	})
}
