package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
)

func (u *upgradeCall) checkCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check a Vault for changes that would break an upgrade",
		Long: `Compare the configuration, policies and mounts of a Vault with the known breaking changes between its
version and the new one, and start a test pod with the new image. This takes about a minute and
does not change Vault.

The check reads the pod's Secrets, and prints no credentials. A single pod without a persistent volume is NO.
Conflicting storage stanzas give CANNOT TELL, because Vault loads its files in no defined order. Files that the
check cannot read, such as those on CSI volumes, are listed under 'Not checked:' and do not change the result. The
check can miss a changed seal key or external storage setting, unless the pod copies its configuration at startup,
as HashiCorp's chart does.

The test pod is the pod that the next restart would create, on the new image and without egress. If vaultproof is
killed, Kubernetes deletes the pod after 8 minutes.

Pass --test-pod=false for Vault Enterprise, whose license is a secret, or accept the finding new-version. The flag
is also needed if the storage and seal cannot be removed, because a script writes them or a template is not valid
HCL or JSON.`,
		Example: "  vaultproof upgrade check --context staging --token-from-env --to 2.0.4",
	}
	u.addCheckFlags(cmd)
	u.use(cmd, "accepted", "write-accepted")
	return u.step(cmd, u.validateCheck, u.checkUpgrade)
}

// addCheckFlags adds the flags of the check, which upgrade gate and upgrade run perform too.
func (u *upgradeCall) addCheckFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&u.check.Changes, "changes", "", "YAML `FILE` of Vault changes to check in addition to the built-in ones")
	cmd.Flags().BoolVar(&u.check.BreakGlass, "break-glass", false, "read policies and audit devices with a root token that is generated from the unseal keys in the key store, and then revoked")
	cmd.Flags().BoolVar(&u.check.TestPod, "test-pod", true, "start a test pod with the new image and the current configuration")
}

func (u *upgradeCall) validateCheck() error {
	if u.options.Evidence != "" && !u.check.TestPod && !strings.Contains(u.check.To, "@") {
		return errors.New("--evidence requires the digest of the new image, which only the test pod reveals: omit --test-pod=false, or pass --to IMAGE@sha256:…")
	}
	return u.check.CheckFiles()
}

// checkJSON is the JSON output of upgrade check.
type checkJSON struct {
	Answer upgrade.Answer `json:"answer"`
	*upgrade.Result
}

func (u *upgradeCall) checkUpgrade(ctx context.Context, t *target.Target) error {
	result, err := upgrade.Check(ctx, t, u.check)
	if errors.Is(err, upgrade.ErrCluster) {
		return coded{err, exitInfrastructure}
	}
	if err != nil {
		return coded{err, exitInconclusive}
	}
	if err := u.printStep(checkJSON{result.Answer(), result}, result.Summary); err != nil {
		return err
	}
	if err := u.record(ctx, result.Report()); err != nil {
		return coded{err, exitInconclusive}
	}
	if err := u.writeAccepted(result.Report()); err != nil {
		return err
	}
	return withAnswerCode(result.Answer(),
		fmt.Errorf("do not upgrade from %s to %s yet: fix the findings first", result.From, result.To),
		fmt.Errorf("cannot determine whether the upgrade from %s to %s is safe: see what could not be checked",
			result.From, result.To))
}
