package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/kube/portforward"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
)

// Copy gives the user's test access to the copy on the new version. It is valid until the test returns.
type Copy struct {
	// Address is a URL on the loopback interface.
	Address string
	// Token is a root token of the copy. Without unseal or recovery keys, it has the policies of the user's token.
	Token string
	// CACert is the file with the CA of the copy's certificate. It is empty if Vault does not use TLS.
	CACert string
}

// userTest is the key in Result.Compared that is set if the user's test ran, and the name of its finding.
const userTest = "your test"

// tryUserTest runs the user's test on a new copy, unless the new version could not be tested at all. An error does
// not discard the results of the other copies.
func (r *session) tryUserTest(ctx context.Context, image string) {
	if r.test == nil || r.result.New.Stopped || r.result.New.Untried != "" {
		return
	}
	trial, err := r.try(ctx, forUserTest, image)
	if err != nil {
		trial.Untried = errortext.Why(err)
	}
	r.result.addUserTest(trial)
}

// addUserTest adds the outcome of the copy for the user's test to that of the new version.
func (r *Result) addUserTest(trial Trial) {
	r.New.Refused, r.New.Stopped = append(r.New.Refused, trial.Refused...), trial.Stopped
	if trial.Untried != "" {
		r.Unread = append(r.Unread, Unread{Part: userTest, Why: trial.Untried, Blocks: true})
	}
}

// runUserTest serves one pod of the copy on a loopback port while the user's test runs.
func (r *session) runUserTest(ctx context.Context, vault *raftCopy, admin adminAccess, trial *Trial) error {
	to := vault.route(admin.pod)
	relay, err := portforward.Listen(ctx, to.dial)
	if err != nil {
		return err
	}
	defer relay.Stop()
	token, err := r.tokenForUserTest(ctx, vault, admin)
	if err != nil {
		why := "cannot create a token in the copy: " + errortext.Why(err)
		r.result.Unread = append(r.result.Unread, Unread{Part: userTest, Why: why, Blocks: true})
		return nil
	}
	copied := Copy{Address: to.scheme + "://" + relay.Address(), Token: token}
	if to.scheme == "https" {
		dir, err := os.MkdirTemp("", NamePrefix)
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		copied.CACert = filepath.Join(dir, "ca.crt")
		if err := os.WriteFile(copied.CACert, to.ca, 0o600); err != nil {
			return err
		}
	}
	slog.Info("running your test against the copy", "address", copied.Address)
	err = r.test(ctx, copied)
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("the run timed out or was interrupted during your test: %w", ctx.Err())
	case errors.Is(err, errTestNotRun):
		r.result.Unread = append(r.result.Unread, Unread{Part: userTest, Why: err.Error(), Blocks: true})
		return nil
	case err != nil:
		what := "it failed against the new version: " + leak.RedactText(errortext.Why(err))
		if admin.notRoot != nil {
			what += "; it had no root token, only the policies of your token"
		}
		trial.Refused = append(trial.Refused, Hit{Where: userTest, What: what})
	}
	r.result.Compared[userTest] = 1
	return nil
}

// tokenForUserTest never returns the user's own token, which a backup contains but the original also accepts.
func (r *session) tokenForUserTest(ctx context.Context, vault *raftCopy, admin adminAccess) (string, error) {
	token := admin.token
	if token != string(r.original.token) {
		return token, nil
	}
	err := vault.withClient(admin.pod, admin.token, func(client *api.Client) error {
		created, err := client.Auth().Token().CreateOrphanWithContext(ctx, &api.TokenCreateRequest{})
		if err != nil {
			return err
		}
		token = created.Auth.ClientToken
		return nil
	})
	return token, err
}

// errTestNotRun means that the user's test did not start, which is not a finding about Vault.
var errTestNotRun = errors.New("the command did not start")

// The exit codes of a shell for a command that is not executable, and for one that does not exist.
const exitNotExecutable, exitNotFound = 126, 127

// realKeysWarning precedes the command's output. The copy is isolated, but the command that receives its responses is not.
const realKeysWarning = "Warning: the copy has your Vault's real keys. Certificates, signatures and identity tokens that " +
	"your test obtains are valid outside the rehearsal, and your Vault has no record of them."

// Command returns an Options.Test that runs a shell command and writes its output to out.
func Command(line string, out io.Writer) func(context.Context, Copy) error {
	return func(ctx context.Context, copied Copy) error {
		fmt.Fprintln(out, realKeysWarning)
		cmd := exec.CommandContext(ctx, "sh", "-c", line)
		cmd.Env = copied.environment(os.Environ())
		cmd.Stdout, cmd.Stderr = out, out
		cmd.WaitDelay = 5 * time.Second // a background process may keep the output open
		err := cmd.Run()
		var exit *exec.ExitError
		switch {
		case err == nil, errors.Is(err, exec.ErrWaitDelay):
			return nil
		case !errors.As(err, &exit), exit.ExitCode() == exitNotExecutable, exit.ExitCode() == exitNotFound:
			return fmt.Errorf("%w: %w", errTestNotRun, err)
		}
		return err
	}
}

// environment replaces all of Vault's variables, because one such as VAULT_AGENT_ADDR would send the test's requests
// to the user's Vault.
func (c Copy) environment(inherited []string) []string {
	env := slices.DeleteFunc(inherited, func(variable string) bool { return strings.HasPrefix(variable, "VAULT_") })
	env = append(env, "VAULT_ADDR="+c.Address, "VAULT_TOKEN="+c.Token)
	if c.CACert != "" {
		env = append(env, "VAULT_CACERT="+c.CACert)
	}
	return env
}
