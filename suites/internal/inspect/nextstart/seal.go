package nextstart

import (
	"errors"
	"slices"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

const shamir = "shamir"

// checkSeal reports a next start with another seal, which leaves Vault sealed until an operator migrates it.
func (s *Start) checkSeal(r *Report, next stanzas, current running) {
	override := s.Variable("VAULT_SEAL_TYPE", "BAO_SEAL_TYPE")
	seals := slices.Clone(next.Seals)
	if len(seals) == 0 {
		seals = vaulthcl.Blocks{{Type: shamir}}
	}
	where := "Vault's configuration"
	if override.Value != "" {
		seals[0].Type, where = override.Value, "variable "+override.Name
	} else if len(next.Seals) > 0 {
		where = seals[0].File.Name
	}
	kind, automatic := current.status.Type, current.status.RecoverySeal
	if kind == "hsm-auto" {
		kind = "pkcs11"
	}
	// Older versions report the type of the recovery seal, and Seal HA reports none of its seals.
	unnamed := automatic && (kind == shamir || kind == "multiseal")
	seal, same := seals.OfType(kind).Last()
	switch {
	case current.status.Migration:
		r.skip(Seal, "the seal", errors.New("a seal migration is in progress"))
	case override.Err != nil:
		r.skip(Seal, "the seal", override.Err)
	case unnamed && seals[0].Type != shamir:
		r.skip(Seal, "the seal", errors.New("Vault does not report which auto-unseal it uses"))
	case same && !unnamed && (kind != shamir || next.incomplete == nil):
		s.checkIdentity(r, Seal, seal, current, current.config.Seals)
	case next.incomplete != nil && (automatic || seals[0].Type == shamir):
		r.skip(Seal, "the seal", next.incomplete)
	case s.ScriptsStorageOrSeal(s.Vault()) || !podspec.Literal(seals[0].Type) || !podspec.Literal(seals[0].Attributes["disabled"]):
		r.skip(Seal, "the seal", errors.New("it is configured at startup"))
	case seals[0].Type == shamir:
		r.failWith("seal-changed", kind+"-to-"+seals[0].Type, Seal, where, "has no auto-unseal, but the pods run with it (seal type %q), so a restarted pod would not unseal", current.status.Type)
	default:
		r.failWith("seal-changed", kind+"-to-"+seals[0].Type, Seal, where, "configures seal %q, but the pods run with seal %q, so a restarted pod would not unseal without a seal migration", seals[0].Type, kind)
	}
}

// checkSealMigration reports a migration that has started on a pod, and one to another key of the same type of seal,
// which only the newly disabled seal reveals.
func checkSealMigration(r *Report, next stanzas, live *Running) {
	for _, pod := range live.responding() {
		if pod.status.Migration {
			r.failFor(sealMigration, Seal, "pod "+pod.pod.Name, "is in seal migration mode, so a failover can migrate the seal")
			return
		}
	}
	current := live.current()
	disabled := func(c stanzas) int {
		return len(c.DeclaredSeals.OfType(current.status.Type)) - len(c.Seals.OfType(current.status.Type))
	}
	seal, sameType := next.Seals.OfType(current.status.Type).Last()
	if sameType && current.hasConfig() && disabled(next) > disabled(current.config) {
		r.failFor(sealMigration, Seal, seal.File.Name, "disables a seal %q and enables another, so a restarted pod would start a seal migration", seal.Type)
	}
}
