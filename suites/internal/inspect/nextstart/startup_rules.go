package nextstart

import (
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// checkReplacedStanzas applies Vault's startup rules to the stanzas that the test pod of an upgrade and the sandbox
// remove or replace. No test start can show that Vault rejects them.
func (s *Start) checkReplacedStanzas(r *Report, next stanzas, current running) {
	s.checkSealCount(r, next, current)
	s.checkTypes(r, next, current)
	s.checkRequiredSettings(r, next, current)
	s.checkHAStorage(r, next)
	s.checkServiceRegistration(r, next, current)
	storage, only := next.OnlyStorage()
	if !only || storage.Type != raft {
		return
	}
	if len(next.HAStorage) > 0 {
		r.failFor(legacy(conflict.Of("ha_storage")), Storage, storage.File.Name, "combines storage %q with ha_storage, so Vault would not start", raft)
	}
	if next.Enabled("disable_clustering") || storage.Enabled("disable_clustering") && !next.Has("disable_clustering") {
		r.failFor(conflict.Of("disable_clustering"), Storage, storage.File.Name, "combines storage %q with disable_clustering, so Vault would not start", raft)
	}
	for _, join := range vaulthcl.RetryJoins(storage) {
		if join.LeaderAddress != "" && join.AutoJoin != "" {
			r.failFor(conflict.Of("retry_join"), Join, storage.File.Name, "has a retry_join block with both %s and %s, so Vault would not start", joinAddress, autoJoin)
		}
		if scheme := join.Attributes["auto_join_scheme"]; scheme != "" && scheme != "http" && scheme != "https" && podspec.Literal(scheme) {
			r.failFor(invalidValue.Of("auto_join_scheme"), Join, storage.File.Name, "has a retry_join block whose auto_join_scheme is neither http nor https, so Vault would not start")
		}
	}
}

// checkSealCount permits one enabled seal, and a disabled one to migrate from. Only Seal HA permits more.
func (s *Start) checkSealCount(r *Report, next stanzas, current running) {
	for _, seals := range s.sealGroups(next) {
		var enabled []string
		for _, seal := range seals {
			if !seal.Enabled("disabled") && podspec.Literal(seal.Attributes["disabled"]) {
				enabled = append(enabled, seal.Type)
			}
		}
		where := seals[len(seals)-1].File.Name
		multiseal, _ := next.Setting("enable_multiseal")
		beta := s.Variable("VAULT_ENABLE_SEAL_HA_BETA") // Vault 1.15
		sealHA := next.Enabled("enable_multiseal") || !podspec.Literal(multiseal) || beta.Name != ""
		switch enterprise, unknown := s.isEnterprise(next, current); {
		case len(seals) > 1 && !slices.ContainsFunc(seals, func(seal vaulthcl.Block) bool { return !seal.Enabled("disabled") }):
			r.failFor(severalSeals, Seal, where, "has %d seals and disables all of them, so Vault would not start", len(seals))
		case len(enabled) < 2 && len(seals) <= 2, enterprise && (sealHA || len(enabled) < 2):
		case unknown != nil && sealHA:
			r.skip(Seal, "whether this edition supports several seals", unknown)
		case enterprise && next.incomplete != nil:
			r.skip(Seal, "whether enable_multiseal is set", next.incomplete)
		case len(enabled) > 1:
			r.failFor(severalSeals, Seal, where, "enables %d seals (%s), so Vault would not start: remove one, or set disabled = true in the old one to migrate; only Vault Enterprise with enable_multiseal supports several",
				len(enabled), strings.Join(enabled, ", "))
		default:
			r.failFor(severalSeals, Seal, where, "has %d seals, but Vault permits at most two and would not start", len(seals))
		}
	}
}

// knownRelease matches the releases of Vault Community whose types of storage and seal are all known.
var knownRelease = regexp.MustCompile(`(^|/)vault:(1\.\d+|2\.0)\.\d+(@|$)`)

func (s *Start) isOpenBao() bool { return strings.Contains(s.Vault().Image, "bao") }

// checkTypes only warns for other releases, which may have more types. OpenBao loads further ones as plugins.
func (s *Start) checkTypes(r *Report, next stanzas, current running) {
	storage, _ := next.OnlyStorage()
	community := knownRelease.MatchString(s.Vault().Image)
	for _, b := range slices.Concat(vaulthcl.Blocks{storage}, next.HAStorage, next.DeclaredSeals) {
		_, known := storageBackends[b.Type]
		if !strings.HasSuffix(b.Name, "storage") && !strings.HasSuffix(b.Name, "backend") {
			_, known = sealSettings[b.Type]
		}
		switch {
		case b.Type == "" || !podspec.Literal(b.Label) || s.isOpenBao() || b.Type == current.status.Type || b.Type == current.status.StorageType:
		case b.Type == "pkcs11" && community:
			r.failFor(unknownType.Of(b.Name).With(b.Type), Settings, b.File.Name, "has %s, which requires the HSM build of Vault Enterprise, so Vault would not start", b)
		case known:
		case community:
			r.failFor(unknownType.Of(b.Name).With(b.Type), Settings, b.File.Name, "has a %s of the unknown type %q, so Vault would not start: check its spelling", b.Name, b.Type)
		default:
			r.Warn("%s has a %s of the unknown type %q, with which Vault would not start: check its spelling", b.File.Name, b.Name, b.Type)
		}
	}
}

// checkHAStorage leaves Raft storage, which permits no ha_storage at all, to its caller.
func (s *Start) checkHAStorage(r *Report, next stanzas) {
	lock, found := next.HAStorage.Last()
	if provides, known := s.providesHA(lock); found && known && !provides && len(next.EffectiveStorage().OfType(raft)) == 0 {
		r.failFor(conflict.Of("ha_enabled"), Storage, lock.File.Name, "%s does not support high availability, or lacks ha_enabled, so Vault would not start", lock)
	}
}

// runsUnchanged reports whether a pod has started with the current template and objects, which proves that they work.
func (s *Start) runsUnchanged(current running) bool {
	started := current.started()
	if current.err != nil || started.IsZero() || !s.upToDate(current.pod) {
		return false
	}
	for o := range s.UsedByVault() {
		if s.Contents[o].Changed.After(started) {
			return false
		}
	}
	return true
}

// provenUnset reports whether Vault cannot get a setting from a variable, a script, its image or an admission webhook.
func (s *Start) provenUnset(next stanzas, current running, in input) bool {
	if next.incomplete != nil || !podspec.OfficialImage.MatchString(s.Vault().Image) || s.loadsVariables() || s.scriptsMention(in[0]) || s.runsUnchanged(current) {
		return false
	}
	var names []string
	for _, name := range in[1:] {
		names = append(names, spellings(name)...)
	}
	if len(names) == 0 {
		return true
	}
	injected := s.upToDate(current.pod) && (len(current.vault.EnvFrom) > len(s.Vault().EnvFrom) ||
		slices.ContainsFunc(current.vault.Env, func(e corev1.EnvVar) bool { return slices.Contains(names, e.Name) }))
	v := s.Variable(names...)
	return v.Name == "" && v.Err == nil && !injected && !slices.ContainsFunc(names, s.scriptsMention)
}

// checkAddressSettings applies Vault's rules to api_addr and cluster_addr.
func (s *Start) checkAddressSettings(r *Report, next stanzas, current running) {
	lock, _ := next.lockStorage()
	// Consul detects the address.
	if provides, _ := s.providesHA(lock); provides && lock.Type != "consul" && !next.Has("api_addr") && !lock.Has("redirect_addr") && !lock.Has("advertise_addr") &&
		s.provenUnset(next, current, input{"api_addr", apiAddrVariable, "VAULT_REDIRECT_ADDR", "VAULT_ADVERTISE_ADDR"}) {
		r.failFor(missingSetting.Of("api_addr"), Settings, lock.File.Name, "sets neither api_addr nor %s, which %s requires, so Vault would not start", apiAddrVariable, lock)
	}
	if pods := s.pods(); len(pods) > 0 && lock.Type == raft {
		api, cluster := s.advertised(next, pods[0], "api_addr"), s.advertised(next, pods[0], "cluster_addr")
		if api.known && cluster.known && api.value != "" && api.value == cluster.value {
			r.failFor(conflict.Of("cluster_addr"), Settings, cluster.where, "cluster_addr is the same as api_addr, so Vault would not start: use the cluster port, usually 8201")
		}
	}
}

// sealGroups returns the seals that Vault is known to load together. A script may use only one of several templates.
func (s *Start) sealGroups(next stanzas) (groups []vaulthcl.Blocks) {
	config := s.Config()
	first := map[string]int{} // two --config flags can name the same file
	for _, seal := range next.DeclaredSeals {
		order, seen := first[seal.File.Name]
		if !seen {
			order, first[seal.File.Name] = seal.File.Order, seal.File.Order
		}
		if order != seal.File.Order || seal.Attributes["purpose"] != "" {
			continue
		}
		if len(groups) == 0 || (config.Generated || config.Varies) && !seen {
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
	license := s.Variable("VAULT_LICENSE", "VAULT_LICENSE_PATH")
	running := target.IsEnterprise(current.status.Version) && current.vault.Image == s.Vault().Image
	if running || enterpriseImage.MatchString(s.Vault().Image) || path != "" || license.Name != "" {
		return true, nil
	}
	return false, license.Err
}

func (s *Start) checkServiceRegistration(r *Report, next stanzas, current running) {
	one, _ := next.ServiceRegistration.Last()
	if one.Type != "" && one.Type != "consul" && one.Type != "kubernetes" && podspec.Literal(one.Type) {
		r.failFor(unknownType.Of("service_registration").With(one.Type), Settings, one.File.Name, "has the unknown service_registration %q, so Vault would not start: use kubernetes or consul", one.Type)
	}
	for _, setting := range []string{"namespace", "pod_name"} {
		suffix := "_K8S_" + strings.ToUpper(setting)
		v := s.Variable("VAULT"+suffix, "BAO"+suffix)
		// A webhook may have added the variable to a pod of this template.
		injected := s.upToDate(current.pod) && slices.ContainsFunc(current.vault.Env, func(e corev1.EnvVar) bool { return strings.HasSuffix(e.Name, suffix) })
		mayBeSet := one.Attributes[setting] != "" || v.Name != "" || v.Err != nil || injected || next.incomplete != nil || s.scriptsMention(suffix)
		if one.Type == "kubernetes" && !mayBeSet {
			r.failFor(missingSetting.Of(setting), Settings, one.File.Name, "has service_registration %q without %s, and the container does not set VAULT%s, so Vault would not start", one.Type, setting, suffix)
		}
	}
}
