package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"strings"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// The environment variables of a [Login].
const (
	roleVariable    = "VAULTPROOF_VAULT_ROLE"
	authVariable    = "VAULTPROOF_VAULT_AUTH"
	jwtFileVariable = "VAULTPROOF_VAULT_JWT_FILE"
)

const serviceAccountToken = "/var/run/secrets/kubernetes.io/serviceaccount/token"

var (
	// jwtForm keeps the content of a wrong file from being sent to Vault.
	jwtForm = regexp.MustCompile(`^[\w=-]+\.[\w=-]+\.[\w=-]+$`)
	// mountForm keeps the JWT from being sent to a path outside auth/.
	mountForm = regexp.MustCompile(`^[\w-][\w.@-]*(/[\w-][\w.@-]*)*$`)
)

// Login gets the admin token from Vault's Kubernetes or JWT auth method. Without a Role, there is no login.
type Login struct {
	Role string
	// Auth is the mount of the auth method. The default is "kubernetes".
	Auth string
	// JWTFile is the path of the JWT. The default is the token of this pod's ServiceAccount.
	JWTFile string
}

// LoginFromEnv reads $VAULTPROOF_VAULT_ROLE, $VAULTPROOF_VAULT_AUTH and $VAULTPROOF_VAULT_JWT_FILE.
func LoginFromEnv() Login {
	return Login{
		Role:    strings.TrimSpace(os.Getenv(roleVariable)),
		Auth:    strings.TrimSpace(os.Getenv(authVariable)),
		JWTFile: os.Getenv(jwtFileVariable),
	}
}

// mount returns the API path of the auth method.
func (l Login) mount() (string, error) {
	mount := strings.TrimPrefix(strings.Trim(cmp.Or(l.Auth, "kubernetes"), "/"), "auth/")
	if !mountForm.MatchString(mount) {
		return "", fmt.Errorf("$%s is not a mount path: use a path that `vault auth list` shows, such as jwt", authVariable)
	}
	return "auth/" + mount, nil
}

// readJWT does not repeat the path in its errors, because that may be the JWT itself.
func (l Login) readJWT() (string, error) {
	content, err := secretfile.Read(bounded.ExpandHome(cmp.Or(l.JWTFile, serviceAccountToken)))
	defer clear(content)
	switch {
	case err != nil && l.JWTFile == "":
		return "", fmt.Errorf("cannot read the token of this pod's ServiceAccount (%w): "+
			"outside a pod, set $%s to a file with a JWT, or unset $%s", err, jwtFileVariable, roleVariable)
	case err != nil:
		return "", fmt.Errorf("cannot read $%s (%w): set it to the path of a file, not to a JWT", jwtFileVariable, err)
	}
	jwt := strings.TrimSpace(string(content))
	if !jwtForm.MatchString(jwt) {
		return "", fmt.Errorf("the file in $%s must contain only a JWT: check the step that writes it", jwtFileVariable)
	}
	return jwt, nil
}

// UsesLogin reports whether the admin token comes from [Options.Login].
func (t *Target) UsesLogin() bool {
	return t.options.Login.Role != "" && !t.options.TokenFromEnv && t.explicit.TokenFile == ""
}

// tryLogIn tolerates a Vault without an active pod, so that the caller can still inspect it, or revert the fault that
// a killed run left. The operations that need the token report the problem.
func (t *Target) tryLogIn(ctx context.Context) error {
	if t.options.Login.Role != "" && !t.UsesLogin() {
		slog.Warn("$" + roleVariable + " is ignored, because a flag or the target file specifies a token")
	}
	err := t.LogIn(ctx)
	if !errors.Is(err, ErrNoActive) {
		return err
	}
	t.adminErr = err
	t.recordMissing(adminToken, err.Error())
	slog.Warn(err.Error())
	return nil
}

// LogIn gets the admin token if [Find] could not, because no pod was active. Otherwise it does nothing. It must not be
// called concurrently with other methods.
//
// There is only one login, because the JWT of a CI job can expire within minutes. The token is renewed until
// [Target.LogOut].
func (t *Target) LogIn(ctx context.Context) error {
	if !t.UsesLogin() || t.session != nil {
		return nil
	}
	login := t.options.Login
	mount, err := login.mount()
	if err != nil {
		return err
	}
	jwt, err := login.readJWT()
	if err != nil {
		return err
	}
	// Discovery reads the CA from the API server, so only a CA file is independent of that connection.
	if t.Config.Insecure && t.ca.kind != inFile {
		return errors.New("the JWT was not sent to Vault, because the kubeconfig does not verify the API server: " +
			"replace insecure-skip-tls-verify with certificate-authority")
	}
	auth, err := requestToken(ctx, t.sessionClient, mount, login.Role, jwt)
	if err != nil {
		return fmt.Errorf("cannot log in to Vault at %s with role %q: %w", mount, login.Role, err)
	}
	t.admin, t.adminErr = []byte(auth.ClientToken), nil
	t.session = startSession(ctx, t.sessionClient, auth)
	delete(t.seen.reasons, adminToken)
	t.recordFound(adminToken, fmt.Sprintf("login at %s with role %s", mount, login.Role))
	return nil
}

// LogOut revokes the token of [Options.Login], and logs a warning if it cannot. Call it after every cleanup that needs
// the token. It works after ctx is canceled, and does nothing for a nil Target or a token that the user supplied.
func (t *Target) LogOut(ctx context.Context) {
	if t != nil && t.session != nil {
		t.session.end(ctx)
	}
}

// sessionClient is [Target.ActiveClient] for the login, the renewal and the revocation, which a read-only run needs too.
func (t *Target) sessionClient(ctx context.Context) (*api.Client, func(), error) {
	active, err := t.Active(ctx)
	if err != nil {
		return nil, nil, err
	}
	return t.podClient(active.Pod.Name, clientTimeout, false)
}

// requestToken logs in on the active pod, and retries during an election.
func requestToken(ctx context.Context, to reach, mount, role, jwt string) (*api.SecretAuth, error) {
	var secret *api.Secret
	retry := kube.Retry{Interval: revokeEvery, Timeout: revokeFor, Permanent: func(err error) bool {
		return isRejected(err) || errors.Is(err, ErrNoActive) // Active has already waited for an election
	}}
	err := retry.Do(ctx, func(ctx context.Context) error {
		return to.use(ctx, nil, func(ctx context.Context, client *api.Client) (err error) {
			secret, err = client.Logical().WriteWithContext(ctx, mount+"/login", map[string]any{"role": role, "jwt": jwt})
			return err
		})
	})
	response, responded := errors.AsType[*api.ResponseError](err)
	switch {
	case responded:
		reason := strings.ReplaceAll(strings.Join(response.Errors, "; "), jwt, leak.Redacted)
		return nil, fmt.Errorf("HTTP %d (%s): check that $%s is the auth method's mount, that the role accepts "+
			"the JWT's subject and audience, and that the JWT has not expired",
			response.StatusCode, strings.Join(strings.Fields(reason), " "), authVariable)
	case err != nil:
		return nil, err
	case secret == nil || secret.Auth == nil || secret.Auth.ClientToken == "":
		return nil, errors.New("Vault's response contains no token: check that the auth method does not require MFA")
	}
	return secret.Auth, nil
}

// isRejected reports whether a retry would get the same response.
func isRejected(err error) bool {
	return vaultclient.HasStatus(err, http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed)
}
