package nextstart

import (
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vaulthcl"
)

// checkReplacedStanzas applies Vault's startup rules to the stanzas that the test pod of an upgrade and the sandbox
// remove or replace. No test start can show that Vault rejects them.
func (s *Start) checkReplacedStanzas(r *Report, next stanzas, current running) {
	s.checkSealCount(r, next, current)
	s.checkSealTypes(r, next, current)
	s.checkServiceRegistration(r, next, current)
	storage, only := next.OnlyStorage()
	if !only || storage.Type != raft {
		return
	}
	if len(next.HAStorage) > 0 {
		r.fail(Storage, storage.File.Name, "combines storage %q with ha_storage, so Vault would not start", raft)
	}
	for _, join := range vaulthcl.RetryJoins(storage) {
		if join.LeaderAddress != "" && join.AutoJoin != "" {
			r.fail(Join, storage.File.Name, "has a retry_join block with both %s and %s, so Vault would not start", joinAddress, autoJoin)
		}
		if scheme := join.Attributes["auto_join_scheme"]; scheme != "" && scheme != "http" && scheme != "https" && literal(scheme) {
			r.fail(Join, storage.File.Name, "has a retry_join block whose auto_join_scheme is neither http nor https, so Vault would not start")
		}
	}
}

// checkSealCount permits one enabled seal, and a disabled one to migrate from. Only Seal HA permits more.
func (s *Start) checkSealCount(r *Report, next stanzas, current running) {
	for _, seals := range s.sealGroups(next) {
		var enabled []string
		for _, seal := range seals {
			if !seal.Enabled("disabled") && literal(seal.Attributes["disabled"]) {
				enabled = append(enabled, seal.Type)
			}
		}
		where := seals[len(seals)-1].File.Name
		multiseal, _ := next.Setting("enable_multiseal")
		beta := s.variable("VAULT_ENABLE_SEAL_HA_BETA") // Vault 1.15
		sealHA := next.Enabled("enable_multiseal") || !literal(multiseal) || beta.Name != ""
		switch enterprise, unknown := s.isEnterprise(next, current); {
		case len(seals) > 1 && !slices.ContainsFunc(seals, func(seal vaulthcl.Block) bool { return !seal.Enabled("disabled") }):
			r.fail(Seal, where, "has %d seals and disables all of them, so Vault would not start", len(seals))
		case len(enabled) < 2 && len(seals) <= 2, enterprise && (sealHA || len(enabled) < 2):
		case unknown != nil && sealHA:
			r.skip(Seal, "whether this edition supports several seals", unknown)
		case enterprise && next.incomplete != nil:
			r.skip(Seal, "whether enable_multiseal is set", next.incomplete)
		case len(enabled) > 1:
			r.fail(Seal, where, "enables %d seals (%s), so Vault would not start: remove one, or set disabled = true in the old one to migrate; only Vault Enterprise with enable_multiseal supports several",
				len(enabled), strings.Join(enabled, ", "))
		default:
			r.fail(Seal, where, "has %d seals, but Vault permits at most two and would not start", len(seals))
		}
	}
}

var sealTypes = []string{shamir, "aead", "alicloudkms", "awskms", "azurekeyvault", "gcpckms", "ocikms", "pkcs11", "transit"}

// checkSealTypes only warns, because a newer Vault may have more types. OpenBao loads further ones as plugins.
func (s *Start) checkSealTypes(r *Report, next stanzas, current running) {
	if strings.Contains(s.Vault().Image, "bao") {
		return
	}
	for _, seal := range next.DeclaredSeals {
		if kind := seal.Type; literal(kind) && !slices.Contains(sealTypes, kind) && kind != current.status.Type {
			r.warn("%s has a seal of the unknown type %q, with which Vault would not start: check its spelling", seal.File.Name, kind)
		}
	}
}

// sealGroups returns the seals that Vault is known to load together. A script may use only one of several templates.
func (s *Start) sealGroups(next stanzas) (groups []vaulthcl.Blocks) {
	generated := s.Config().Generated
	first := map[string]int{} // two --config flags can name the same file
	for _, seal := range next.DeclaredSeals {
		order, seen := first[seal.File.Name]
		if !seen {
			order, first[seal.File.Name] = seal.File.Order, seal.File.Order
		}
		if order != seal.File.Order || seal.Attributes["purpose"] != "" {
			continue
		}
		if len(groups) == 0 || generated && !seen {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], seal)
	}
	return groups
}

var enterpriseImage = regexp.MustCompile(`enterprise|[-.]ent\b`)

// isEnterprise reports whether the next start runs Vault Enterprise. A custom image is recognized by its license, which
// Vault Enterprise requires. The error is set if the license may be in an object that could not be read.
func (s *Start) isEnterprise(next stanzas, current running) (bool, error) {
	path, _ := next.Setting("license_path")
	license := s.variable("VAULT_LICENSE", "VAULT_LICENSE_PATH")
	running := target.IsEnterprise(current.status.Version) && current.vault.Image == s.Vault().Image
	if running || enterpriseImage.MatchString(s.Vault().Image) || path != "" || license.Name != "" {
		return true, nil
	}
	return false, license.Err
}

func (s *Start) checkServiceRegistration(r *Report, next stanzas, current running) {
	one, _ := next.ServiceRegistration.Last()
	if one.Type != "" && one.Type != "consul" && one.Type != "kubernetes" && literal(one.Type) {
		r.fail(Settings, one.File.Name, "has the unknown service_registration %q, so Vault would not start: use kubernetes or consul", one.Type)
	}
	for _, setting := range []string{"namespace", "pod_name"} {
		suffix := "_K8S_" + strings.ToUpper(setting)
		v := s.variable("VAULT"+suffix, "BAO"+suffix)
		// A webhook may have added the variable to a pod of this template.
		injected := s.upToDate(current.pod) && slices.ContainsFunc(current.vault.Env, func(e corev1.EnvVar) bool { return strings.HasSuffix(e.Name, suffix) })
		mayBeSet := one.Attributes[setting] != "" || v.Name != "" || v.Err != nil || injected || next.incomplete != nil || s.scriptsMention(suffix)
		if one.Type == "kubernetes" && !mayBeSet {
			r.fail(Settings, one.File.Name, "has service_registration %q without %s, and the container does not set VAULT%s, so Vault would not start", one.Type, setting, suffix)
		}
	}
}
