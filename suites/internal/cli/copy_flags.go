package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/manifests"
	"github.com/vaultproof/vaultproof/suites/internal/upgrade/rollout"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// The limits of --timeout: two copies take a few minutes, and their certificates are valid for a day.
const minRehearsalTimeout, maxRehearsalTimeout = 3 * time.Minute, 12 * time.Hour

const fromSnapshotFlag, testCommandFlag = "from-snapshot", "test-command"

func (u *upgradeCall) rehearseCommand() *cobra.Command {
	var opts vaultcopy.Options
	var manifests manifestFlags
	cmd := &cobra.Command{
		Use:   "rehearse",
		Short: "Rehearse the upgrade and the rollback on copies of a Vault",
		Long: `Take a snapshot, restore it into isolated copies, and test the upgrade and the rollback on them.
Both versions receive the same probes, and one that works only on the current version is a finding.
The copies are deleted afterward. Your Vault keeps running unchanged.

With --from-snapshot, restore an existing backup instead. Without --to, that is 'vaultproof drill' for a file
of any age.

With --manifests and --base, rehearse a change of your chart, values or image on a local kind cluster instead:
deploy the old manifests, store test data, apply the new ones, and replace the pods under load.

- The result is NO if the comparison fails, the API server rejects the change, a pod does not recover within 3
  minutes, an outage exceeds 2 minutes, or data is lost. Any restart causes shorter outages; evaluate those with
  'failover'.
- Unlike 'lint --base', the rehearsal only notes a change of product or a removed client address.
- It is CANNOT TELL if the old manifests do not start or keep no data, a new pod fails because of kind or its closed
  egress, or the change affects the replicas or a substituted setting.

With '--from-snapshot FILE', the two copies are compared with each other, because your Vault has changed since the
backup. Your Vault must still be running, because the copies use its configuration. Without unseal or recovery keys,
your token must be valid in the snapshot. The JSON has backup.ageSeconds and back.openSeconds.

Differences from Vault's pods:
- Copies keep Vault's node placement, and get no proxy variables. They run as non-root without capabilities, except
  IPC_LOCK if Vault adds it, which makes the namespace's Pod Security level privileged.
- 'Expected outage' can be 10 seconds too long, because a copy waits that long to revoke an expired lease.
- On a busy node, a copy can deadlock. With the log level 'info', the rehearsal recognizes that and answers CANNOT
  TELL.
- Copies never lock memory. If your Vault does, the result is NO where that would keep the new version from
  starting.

--test-command gets a separate copy, and a failure is NO. The command inherits none of your VAULT_ variables. It can
read all your secrets, and its output goes to standard error unredacted. The copy has your real keys: certificates
and signatures that it issues are valid, and your Vault has no record of them.`,
		Example: `  vaultproof upgrade rehearse --context staging --target target.yaml --to 2.0.4

  # Run your own test against the upgraded copy
  vaultproof upgrade rehearse --context staging --target target.yaml --to 2.0.4 --test-command ./smoke-test.sh

  # Rehearse a pull request, without your cluster
  vaultproof upgrade rehearse --manifests new.yaml --base old.yaml`,
	}
	validateRehearsal := u.addRehearsalFlags(cmd, &opts)
	u.useAs(cmd, "accepted", "YAML `FILE` of accepted findings, of which only "+upgrade.RehearseKeysID+" applies")
	manifests.addTo(cmd, "rehearse the change to the rendered manifests in `PATH` (a file, a directory or -) on the kind cluster")
	base := cmd.Flags().String("base", "", "with --manifests, the `PATH` of the manifests that are deployed now")
	u.onManifests = func(ctx context.Context) error { return u.rehearseManifests(ctx, manifests, *base, opts.Timeout) }
	validate := func() (err error) {
		opts.Accepted, err = upgrade.LoadOwnAccepted(u.check.Accepted)
		return errors.Join(err, validateRehearsal())
	}
	u.step(cmd, validate, func(ctx context.Context, t *target.Target) error { return u.rehearse(ctx, t, opts) })
	cmd.Flags().Lookup("to").Usage = "`VERSION` or image to upgrade to, such as 2.0.4 (required unless --from-snapshot or --manifests is set)"
	u.use(cmd, "images")
	return cmd
}

// addRehearsalFlags adds the flags of the rehearsal, which upgrade gate performs too. It returns a function that
// validates them and completes opts.
func (u *upgradeCall) addRehearsalFlags(cmd *cobra.Command, opts *vaultcopy.Options) (validate func() error) {
	validateCopies := u.addCopyFlags(cmd, opts)
	cmd.Flags().StringVar(&opts.Snapshot, fromSnapshotFlag, "", "restore the Raft snapshot in `FILE`, or - for standard input, instead of taking one")
	readTest := u.testCommand(cmd, opts)
	return func() error {
		if err := cmp.Or(validateCopies(), readTest()); err != nil || !u.cmd.Flags().Changed(fromSnapshotFlag) {
			return err
		}
		if opts.Snapshot == "" {
			return errors.New("--from-snapshot is empty: set a file or omit the flag")
		}
		if err := cmp.Or(u.checkStdin(opts.Snapshot), snapshotfile.CheckPath(opts.Snapshot)); err != nil {
			return fmt.Errorf("invalid --from-snapshot: %w", err)
		}
		return nil
	}
}

// addCopyFlags is addRehearsalFlags for the flags that a drill has too.
func (u *upgradeCall) addCopyFlags(cmd *cobra.Command, opts *vaultcopy.Options) (validate func() error) {
	durationVar(cmd.Flags(), &opts.Timeout, "timeout", 30*time.Minute, "maximum duration; the copies are deleted after it, even if this process is killed")
	cmd.Flags().BoolVar(&opts.AllowSealAccess, "allow-seal-access", false, "with auto-unseal, give the copies the seal's credentials and network access to the key service")
	cmd.Flags().StringVar(&opts.SealSecret, "seal-secret", "", "`NAME` of a Secret in Vault's namespace with the seal's environment variables for the copies")
	addresses := cmd.Flags().StringSlice("seal-address", nil, "`IP` addresses of a key service outside the cluster, separated by commas; they must serve nothing else")
	u.useAs(cmd, "prober-image", "`IMAGE` of the TokenReview stand-in and the key service proxy (default: the prober is streamed into Vault's image)")
	return func() error {
		if !opts.AllowSealAccess && (opts.SealSecret != "" || len(*addresses) > 0) {
			return errors.New("--seal-secret and --seal-address require --allow-seal-access")
		}
		for _, address := range *addresses {
			ip, err := netip.ParseAddr(strings.TrimSpace(address))
			if err != nil || !ip.IsGlobalUnicast() {
				return fmt.Errorf("invalid --seal-address %q: must be a routable IP address without a port, such as 10.0.1.5", address)
			}
			opts.SealAddresses = append(opts.SealAddresses, ip)
		}
		if opts.Timeout < minRehearsalTimeout || opts.Timeout > maxRehearsalTimeout {
			return fmt.Errorf("invalid --timeout %s: must be from %s to %s", opts.Timeout, minRehearsalTimeout, maxRehearsalTimeout)
		}
		return nil
	}
}

// testCommand adds --test-command, and returns a function that validates it and sets opts.Test.
func (u *upgradeCall) testCommand(cmd *cobra.Command, opts *vaultcopy.Options) func() error {
	line := cmd.Flags().String(testCommandFlag, "",
		"run the shell `COMMAND` with VAULT_ADDR, VAULT_TOKEN and VAULT_CACERT of the upgraded copy; a failure is a finding")
	return func() error {
		switch {
		case !u.cmd.Flags().Changed(testCommandFlag):
		case strings.TrimSpace(*line) == "":
			return errors.New("--test-command is empty: set a command or omit the flag")
		case u.check.To == "" && !u.usesManifests(): // the gate takes the version from the manifests
			return errors.New("--test-command runs against the new version: set --to")
		default:
			opts.Test = vaultcopy.Command(*line, u.stderr) // standard output has only the result
		}
		return nil
	}
}

func (u *upgradeCall) rehearse(ctx context.Context, t *target.Target, opts vaultcopy.Options) error {
	kubeconfig, err := u.printedKubeconfig()
	if err != nil {
		return coded{err, exitInfrastructure}
	}
	opts.To, opts.Registry, opts.Kubeconfig, opts.Context = u.check.To, u.Registry, kubeconfig, u.options.Context
	opts.ProberImage, opts.AllowLimited = u.options.ProberImage, opts.To == ""
	result, err := vaultcopy.Rehearse(ctx, t, opts)
	switch {
	case errors.Is(err, vaultcopy.ErrCluster):
		return coded{err, exitInfrastructure}
	case err != nil:
		return coded{err, exitInconclusive}
	}
	if err := u.printStep(result, result.Summary); err != nil {
		return err
	}
	if err := u.recordStep(ctx, t, result.Report); err != nil {
		return err
	}
	if result.Drill {
		return withAnswerCode(result.Answer,
			fmt.Errorf("this Vault cannot be restored from %s: see what failed", opts.Snapshot),
			fmt.Errorf("cannot determine whether this Vault can be restored from %s: see what could not be tested",
				opts.Snapshot))
	}
	return withAnswerCode(result.Answer,
		fmt.Errorf("do not upgrade from %s to %s yet: see what failed on the copies", result.From, u.check.To),
		fmt.Errorf("cannot determine whether the upgrade from %s to %s is safe: see what could not be tested",
			result.From, u.check.To))
}

// rehearseManifests implements upgrade rehearse --manifests.
func (u *upgradeCall) rehearseManifests(ctx context.Context, m manifestFlags, basePath string, timeout time.Duration) error {
	switch {
	case !u.cmd.Flags().Changed("base"):
		return usageErrorf("--manifests requires --base with the manifests that are deployed now")
	case m.path == "-" && basePath == "-":
		return usageErrorf("only one of --manifests and --base can be standard input: write the other to a file")
	}
	base, next, err := u.readChange(m, basePath)
	if err != nil {
		return err
	}
	result := rollout.NewRehearsal()
	if err := manifests.Compare(ctx, base, next, u.options.Namespace, result); err != nil {
		return coded{err, exitUsage}
	}
	if result.Answer == upgrade.No {
		result.Notes = append(result.Notes, "nothing was deployed, because the manifests already show that the change fails")
		return u.concludeRehearsal(ctx, result, report.Target{})
	}
	rehearsal := manifests.Rehearsal{Logf: logProgress}
	if rehearsal.Sandbox, err = u.newSandbox(ctx, base, m, ""); err != nil {
		return fmt.Errorf("--base: %w", err)
	}
	if rehearsal.Upgrade, err = rehearsal.Sandbox.PlanUpgrade(ctx, next); err != nil {
		return fmt.Errorf("--manifests: %w", withSandboxCode(err))
	}
	u.Env.OmitChaosMesh(true)
	return u.inSandbox(ctx, rehearsal.Sandbox, m, func() error {
		if err := u.setUp(u.Env.UpWithoutStack)(ctx); err != nil {
			return coded{err, exitInfrastructure}
		}
		ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("--timeout %s has passed", timeout))
		defer cancel()
		return u.concludeRehearsal(ctx, result, rehearsal.Run(ctx, result))
	})
}

func (u *upgradeCall) concludeRehearsal(ctx context.Context, result *rollout.Result, about report.Target) error {
	if err := u.printStep(result, result.Summary); err != nil {
		return err
	}
	if err := u.record(context.WithoutCancel(ctx), result.Report(about)); err != nil {
		return coded{err, exitInconclusive}
	}
	return withAnswerCode(result.Answer, errors.New("do not deploy the new manifests: see the reasons"),
		errors.New("cannot determine whether the new manifests are safe: see the reasons"))
}
