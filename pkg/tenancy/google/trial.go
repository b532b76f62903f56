package google

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/hashicorp/vault/api"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/vaultproof/vaultproof/pkg/base/child"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// Question is the name of this trial in the lab command.
const Question = "admins"

const (
	// mount is the path of the auth method.
	mount = "gcp"
	// startTimeout is how long Vault may take to start on a busy machine.
	startTimeout = time.Minute
	// loginTimeout bounds one login.
	loginTimeout = 20 * time.Second
	// maxRefusal is the maximum length of a recorded error message, in bytes.
	maxRefusal = 300
)

// Login is the result of one login attempt.
type Login struct {
	What    string  `json:"what"`
	Verdict verdict `json:"verdict"` // the expected result
	Status  int     `json:"status"`  // HTTP; 0 if Vault did not respond
	Reason  string  `json:"reason,omitempty"`
	// Policies lists the policies of the issued token.
	Policies []string `json:"policies,omitempty"`
}

// Trial records which logins a Vault accepted.
type Trial struct {
	Version string  `json:"version"` // of Vault
	Logins  []Login `json:"logins"`
}

// Admins starts an in-memory Vault on loopback from the given binary, configures it with the fake Google API and the
// role that the Terraform module writes, and attempts the logins. It writes temporary files to dir.
func Admins(ctx context.Context, binary, dir string) (trial Trial, err error) {
	var p testAccounts
	for id, each := range []struct {
		name string
		to   **account
	}{{"vault-admin", &p.admin}, {"former-admin", &p.left}, {"outsider", &p.unauthorized}} {
		if *each.to, err = newAccount(each.name, int64(100+id)); err != nil {
			return trial, err
		}
	}
	google, err := serve(p.admin, p.left, p.unauthorized)
	if err != nil {
		return trial, err
	}
	defer func() { err = errors.Join(err, google.close(context.WithoutCancel(ctx))) }()
	vault, err := start(ctx, binary, dir, google, p.unauthorized)
	if err != nil {
		return trial, err
	}
	defer func() { err = errors.Join(err, vault.stop()) }()
	if trial.Version, err = vault.prepare(ctx, google, p); err != nil {
		return trial, err
	}
	p.left.gone = true // delete the account after Vault has the role
	for _, t := range p.loginCases() {
		login, err := vault.login(ctx, t)
		if err != nil {
			return trial, err
		}
		trial.Logins = append(trial.Logins, login)
	}
	return trial, nil
}

// server is a Vault dev server.
type server struct {
	process *child.Process
	client  *api.Client
}

// start starts a Vault that trusts the fake API and calls it as the given account.
func start(ctx context.Context, binary, dir string, google *fakeAPI, as *account) (*server, error) {
	credentials, err := google.credentials(as)
	if err != nil {
		return nil, err
	}
	root, requestLog := filepath.Join(dir, "google-ca.crt"), filepath.Join(dir, "google.json")
	for path, content := range map[string][]byte{root: google.root, requestLog: credentials} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return nil, fmt.Errorf("writing the fake Google API's settings for Vault: %w", err)
		}
	}
	address, err := freePort()
	if err != nil {
		return nil, err
	}
	const token = "of-a-vault-that-forgets"
	cmd := exec.Command(binary, "server", "-dev", "-dev-no-store-token", "-dev-listen-address="+address, "-log-level=error")
	cmd.Env = []string{"HOME=" + dir, "VAULT_DEV_ROOT_TOKEN_ID=" + token, "SSL_CERT_FILE=" + root, "GOOGLE_APPLICATION_CREDENTIALS=" + requestLog, "NO_PROXY=127.0.0.1"}
	process, err := child.Start(cmd, os.DevNull)
	if err != nil {
		return nil, err
	}
	v := &server{process: process}
	config := &api.Config{Address: "http://" + address, HttpClient: &http.Client{Transport: &http.Transport{}}, Timeout: loginTimeout}
	v.client, err = vaultclient.New(config, token)
	if err != nil {
		return nil, errors.Join(err, v.stop())
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err = wait.PollUntilContextCancel(ctx, 100*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		health, err := v.client.Sys().HealthWithContext(ctx)
		return err == nil && !health.Sealed, nil
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s did not respond at %s within %s: %w", binary, address, startTimeout, err), v.stop())
	}
	return v, nil
}

func freePort() (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("looking for a free port: %w", err)
	}
	return listener.Addr().String(), listener.Close()
}

// stop kills the server and waits for it to exit.
func (v *server) stop() error {
	if err := v.process.Kill(); err != nil {
		return fmt.Errorf("stopping the test Vault: %w", err)
	}
	return nil
}

// prepare mounts the auth method as the Terraform module does, and returns Vault's version.
func (v *server) prepare(ctx context.Context, google *fakeAPI, p testAccounts) (version string, err error) {
	health, err := v.client.Sys().HealthWithContext(ctx)
	if err != nil {
		return "", fmt.Errorf("reading the test Vault's version: %w", err)
	}
	if err := v.client.Sys().EnableAuthWithOptionsWithContext(ctx, mount, &api.EnableAuthOptions{Type: "gcp"}); err != nil {
		return "", fmt.Errorf("enabling the gcp auth method: %w", err)
	}
	for path, data := range map[string]map[string]any{
		"config":           {"iam_alias": "unique_id", "custom_endpoint": map[string]string{"api": google.url, "iam": google.url + "/"}},
		"role/" + roleName: role(p.admin.email, p.left.email),
	} {
		if _, err := v.client.Logical().WriteWithContext(ctx, "auth/"+mount+"/"+path, data); err != nil {
			return "", fmt.Errorf("writing auth/%s/%s: %w", mount, path, err)
		}
	}
	return health.Version, nil
}

// login makes one login attempt.
func (v *server) login(ctx context.Context, t loginCase) (Login, error) {
	login := Login{What: t.what, Verdict: t.verdict}
	token, err := t.jwt()
	if err != nil {
		return login, err
	}
	secret, err := v.client.Logical().WriteWithContext(ctx, "auth/"+mount+"/login", map[string]any{"role": roleName, "jwt": token})
	var answer *api.ResponseError
	switch {
	case errors.As(err, &answer):
		login.Status, login.Reason = answer.StatusCode, brief(strings.Join(answer.Errors, "; "))
	case err != nil:
		login.Reason = brief(err.Error())
	case secret == nil || secret.Auth == nil:
		login.Status, login.Reason = http.StatusNoContent, "no token"
	default:
		login.Status, login.Policies = http.StatusOK, secret.Auth.Policies
	}
	return login, nil
}

// brief truncates an error message and puts it on one line.
func brief(reason string) string {
	reason = strings.Join(strings.Fields(reason), " ")
	return reason[:min(len(reason), maxRefusal)]
}

// Judge returns an error unless Vault accepted only admins and gave them only the admin policy.
func (t Trial) Judge() error {
	var wrong []string
	admitted := 0
	for _, l := range t.Logins {
		let := l.Status == http.StatusOK
		switch {
		case l.Status == 0:
			return fmt.Errorf("Vault %s did not respond to the login of %s: %s", t.Version, l.What, l.Reason)
		case l.Verdict == show:
		case let && l.Verdict != admit:
			wrong = append(wrong, fmt.Sprintf("%s got a token with the policies %v, want none", l.What, l.Policies))
		case !let && l.Verdict == admit:
			wrong = append(wrong, fmt.Sprintf("%s got status %d (%s), want a token", l.What, l.Status, l.Reason))
		case let && (len(l.Policies) != 1 || l.Policies[0] != "admin"):
			wrong = append(wrong, fmt.Sprintf("%s got a token with the policies %v, want only admin", l.What, l.Policies))
		}
		if let && l.Verdict == admit {
			admitted++
		}
	}
	switch {
	case len(wrong) > 0:
		return fmt.Errorf("GCP auth logins on Vault %s: %s", t.Version, strings.Join(wrong, "; "))
	case admitted == 0:
		return errors.New("no admin could log in, so the rejected logins prove nothing")
	}
	return nil
}

// Table prints the logins as a table.
func (t Trial) Table(out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	for _, l := range t.Logins {
		if _, err := fmt.Fprintf(table, "%s\t%d\t%s\n", l.What, l.Status, l.Reason); err != nil {
			return fmt.Errorf("printing the logins: %w", err)
		}
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("printing the logins: %w", err)
	}
	return nil
}
