package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/vaultproof/vaultproof/bootstrap/snapshot/snapshotfile"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy"
)

// The limits of --timeout: two copies take a few minutes, and their certificates are valid for a day.
const minRehearsalTimeout, maxRehearsalTimeout = 3 * time.Minute, 12 * time.Hour

const fromSnapshotFlag, testCommandFlag = "from-snapshot", "test-command"

// addRehearsalFlags adds the flags of the gate's rehearsal. It returns a function that validates them and completes opts.
func (u *upgradeCall) addRehearsalFlags(cmd *cobra.Command, opts *vaultcopy.Options) (validate func() error) {
	validateCopies := u.addCopyFlags(cmd, opts)
	cmd.Flags().StringVar(&opts.Snapshot, fromSnapshotFlag, "", "restore the Raft snapshot in `FILE`, or - for standard input, instead of taking one")
	test := cmd.Flags().String(testCommandFlag, "",
		"run the shell `COMMAND` with VAULT_ADDR, VAULT_TOKEN and VAULT_CACERT of the upgraded copy; a failure is a finding")
	return func() error {
		changed := u.cmd.Flags().Changed
		switch {
		case changed(testCommandFlag) && strings.TrimSpace(*test) == "":
			return errors.New("--test-command is empty: set a command or omit the flag")
		case changed(fromSnapshotFlag) && opts.Snapshot == "":
			return errors.New("--from-snapshot is empty: set a file or omit the flag")
		case changed(fromSnapshotFlag):
			if err := cmp.Or(u.checkStdin(opts.Snapshot), snapshotfile.CheckPath(opts.Snapshot)); err != nil {
				return fmt.Errorf("invalid --from-snapshot: %w", err)
			}
		}
		if *test != "" {
			opts.Test = vaultcopy.Command(*test, u.stderr) // standard output has only the result
		}
		return validateCopies()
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
