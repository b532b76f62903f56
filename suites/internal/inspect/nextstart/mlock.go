package nextstart

import (
	"context"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

const mlockVariable = "VAULT_DISABLE_MLOCK"

// requiresMlockSetting is the first version of Vault that does not start on Raft without disable_mlock.
var requiresMlockSetting = version.MustParseGeneric("1.20")

func (s *Start) checkMlock(r *Report, next stanzas, live *Running) {
	current := live.current()
	have, err := version.ParseGeneric(current.status.Version)
	if err != nil || have.LessThan(requiresMlockSetting) || live.traits.Product == target.ProductOpenBao || s.Vault().Image != current.vault.Image {
		return
	}
	storage, only := next.OnlyStorage()
	value, _ := next.Setting("disable_mlock")
	override := s.Variable(mlockVariable)
	if only && storage.Type == raft && value == "" && next.incomplete == nil && override.Name == "" && override.Err == nil && !s.scriptsMention("disable_mlock") {
		r.fail("mlock-not-set", Settings, storage.File.Name, "does not set disable_mlock, which Vault %s requires with storage %q, so it would not start", current.status.Version, raft)
	}
}

// locksMemory returns what makes Vault lock its memory. It returns "" if Vault does not, or if that is unknown. ISO-08
// reports Raft without the setting.
func (s *Start) locksMemory(next stanzas) (where, how string) {
	storage, only := next.OnlyStorage()
	override := s.Variable(mlockVariable)
	if !only || next.incomplete != nil || override.Err != nil || s.DevMode() || s.isOpenBao() || s.loadsVariables() ||
		s.scriptsMention("disable_mlock") || s.scriptsMention(mlockVariable) || s.scriptsMention("ulimit -l") {
		return "", ""
	}
	if override.Value != "" || override.ValueFrom != nil {
		if disabled, err := strconv.ParseBool(override.Value); err != nil || disabled {
			return "", ""
		}
		return override.Origin(), "is false"
	}
	// Vault disables mlock if any file does.
	if slices.ContainsFunc(next.Files, func(root vaulthcl.Block) bool {
		disabled, err := strconv.ParseBool(root.Attributes["disable_mlock"])
		return root.Has("disable_mlock") && (err != nil || disabled)
	}) {
		return "", ""
	}
	if value, file := next.Setting("disable_mlock"); value != "" {
		return file.Name, "disable_mlock is false"
	} else if storage.Type != raft {
		return storage.File.Name, "disable_mlock defaults to false"
	}
	return "", ""
}

// smallestVault is less than the size of Vault's binary, in KiB. Vault cannot lock its memory within a lower limit.
const smallestVault = 128 << 10

// checkMlockPermitted reports a Vault that locks its memory without the capability for it. The container runtime may
// lift the limit instead, which only a running pod shows.
func (s *Start) checkMlockPermitted(ctx context.Context, r *Report, next stanzas, live *Running) {
	current := live.current()
	where, how := s.locksMemory(next)
	if where == "" || addsIPCLock(s.Vault()) || s.runsUnchanged(*current) || s.upToDate(current.pod) && addsIPCLock(current.vault) {
		return
	}
	const exits = `%s, but container %s does not add the IPC_LOCK capability, so Vault would exit with "Failed to lock memory"`
	if len(live.pods) == 0 {
		r.failFor(cannotLockPages, Settings, where, exits+", unless the container runtime lifts the memlock limit", how, s.Container)
		return
	}
	if current.err != nil {
		return // the caller reports that no pod responds
	}
	out, err := current.shell(ctx, "ulimit -l")
	if err != nil {
		r.skip(Settings, "the limit of locked memory", execFailed(current, err))
	} else if limit, err := strconv.Atoi(strings.TrimSpace(out)); err == nil && limit < smallestVault {
		r.failFor(cannotLockPages, Settings, where, exits+": the memlock limit is %d KiB", how, s.Container, limit)
	}
}

func addsIPCLock(c corev1.Container) bool {
	own := c.SecurityContext
	return own != nil && (own.Privileged != nil && *own.Privileged || own.Capabilities != nil && slices.ContainsFunc(own.Capabilities.Add, func(added corev1.Capability) bool {
		return slices.Contains([]string{"IPC_LOCK", "CAP_IPC_LOCK", "ALL"}, strings.ToUpper(string(added)))
	}))
}
