package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/suites/internal/run"
	"github.com/vaultproof/vaultproof/suites/internal/run/evidence"
)

func (c *Call) verifyCommand() *cobra.Command {
	var requirement evidence.Demand
	cmd := &cobra.Command{
		Use:   "verify FILE --key PUBLIC.pem --profile NAME",
		Short: "Verify the signed evidence of a run",
		Long: `Verify the signature of a file that --evidence wrote, and print what it attests. The command fails unless
the evidence certifies the images and meets the conditions in the flags. No cluster is required.

With --from or --to, the default profile is "upgrade gate". A run that tested less than the profile does not count:
- With --run-checks, or with a required check that was skipped, its evidence is FAILED.
- With fewer than two of its built-in profile's faults, or without those that require Chaos Mesh, it is refused.
- A custom profile that replaces a built-in one and omits one of its checks has the name "custom NAME".
- 'gate --check-only' has the profile "upgrade check". It counts as "upgrade gate" only if the version stays the same.
- A drill has the profile "restore drill", and never counts as an upgrade.`,
		Example: `  # Require a certify run from the last 24 hours
  vaultproof verify evidence.json --key public.pem --profile certify --max-age 24h`,
		Args: oneArg("evidence file", "evidence.json --key public.pem --profile certify"),
		RunE: c.action(func(ctx context.Context) error { return c.verify(ctx, c.args[0], requirement) }),
	}
	flags := cmd.Flags()
	flags.StringVar(&requirement.Digest, "digest", "", "require evidence for the image with this `DIGEST`, such as sha256:…")
	flags.StringVar(&requirement.Profile, "profile", "", "require a profile or upgrade step with this `NAME`, such as certify or \"upgrade check\" (required without --from or --to)")
	flags.StringVar(&requirement.From, "from", "", "require an upgrade from this `VERSION`, such as 1.21.1")
	flags.StringVar(&requirement.To, "to", "", "require an upgrade to this `VERSION`, such as 2.0.4")
	durationVar(flags, &requirement.MaxAge, "max-age", "maximum `duration` since the run, such as 24h (default: any age)")
	c.useAs(cmd, "key", "PEM `FILE` with the signer's Ed25519 or ECDSA public key (required)")
	return cmd
}

func (c *Call) verify(ctx context.Context, path string, requirement evidence.Demand) error {
	if c.options.Key == "" {
		return usageErrorf("--key is required: pass the signer's public key, as in vaultproof verify evidence.json --key public.pem --profile certify")
	}
	// An empty value would require nothing, and most likely comes from an unset variable.
	if err := bounded.RefuseEmptyFlags(c.givenFlags(), "digest", "profile", "from", "to"); err != nil {
		return coded{err, exitUsage}
	}
	if err := requirement.Check(); err != nil {
		return coded{err, exitUsage}
	}
	requirement.Profile = cmp.Or(requirement.Profile, "upgrade "+gateName)
	checks, _ := run.Selected(conformance.Options{Profile: requirement.Profile}) // none unless the profile is built in
	requirement.Faults = run.FaultsOfAnyCluster(checks)
	key, err := evidence.PublicKey(c.options.Key)
	if err != nil {
		return coded{err, exitUsage}
	}
	claim, err := evidence.Verify(ctx, path, key)
	if err != nil {
		return err
	}
	if err := claim.Print(c.Out); err != nil {
		return err
	}
	if err := claim.Meets(requirement, time.Now()); err != nil {
		return fmt.Errorf("%s has a valid signature, but does not meet the requirements: %w", path, err)
	}
	return nil
}
