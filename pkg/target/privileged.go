package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/vaultproof/vaultproof/pkg/vault/custody"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// ErrNoPrivilege means that no available token has the permissions for a request.
var ErrNoPrivilege = errors.New("no available token has the required permissions")

// userToken identifies the user's admin token in messages.
const userToken = "from --token-file, tokenFile or the login"

// token returns the user's admin token, or the named token from the key store.
func (t *Target) token(ctx context.Context, name string) ([]byte, error) {
	if name == userToken {
		return t.admin, nil
	}
	return t.Secret(ctx, name)
}

// withTokenHint adds the fix to the error of a target that has no key store.
func (t *Target) withTokenHint(err error) error {
	switch {
	case !errors.Is(err, ErrNoCustody):
		return err
	case t.adminErr != nil:
		return fmt.Errorf("%w; %w", err, t.adminErr)
	}
	return fmt.Errorf("%w; to use an admin token instead, pass --token-file or set tokenFile in the --target file", err)
}

// ProvisionerToken returns the token with which a run prepares Vault for its checks: the admin token if there is one,
// otherwise the provisioner token from the key store. It returns [ErrNoCustody] if there is no key store. The caller
// may overwrite the result.
func (t *Target) ProvisionerToken(ctx context.Context) ([]byte, error) {
	if len(t.admin) > 0 {
		return slices.Clone(t.admin), nil
	}
	if err := t.unusableToken(); err != nil {
		return nil, err
	}
	token, err := t.Secret(ctx, ProvisionerTokenSecret)
	return token, t.withTokenHint(err)
}

// WithProvisioner calls do with a client of the active pod that uses [Target.ProvisionerToken].
func (t *Target) WithProvisioner(ctx context.Context, do func(*api.Client) error) error {
	token, err := t.ProvisionerToken(ctx)
	if err != nil {
		return err
	}
	defer clear(token)
	return reach(t.ActiveClient).use(ctx, token, func(_ context.Context, client *api.Client) error { return do(client) })
}

// ReadPrivileged reads a path on the active pod. It tries the admin token, then the root token and the provisioner
// token from the key store.
func (t *Target) ReadPrivileged(ctx context.Context, path string) (*api.Secret, error) {
	active, err := t.Active(ctx)
	if err != nil {
		return nil, err
	}
	return t.ReadPrivilegedOn(ctx, active.Pod.Name, path)
}

// ReadPrivilegedOn is like [Target.ReadPrivileged] for a specific pod.
func (t *Target) ReadPrivilegedOn(ctx context.Context, pod, path string) (*api.Secret, error) {
	client, closeClient, err := t.Pod(ctx, pod)
	if err != nil {
		return nil, err
	}
	defer closeClient()
	var refused []error
	names := []string{RootTokenSecret, ProvisionerTokenSecret}
	if len(t.admin) > 0 {
		names = append([]string{userToken}, names...)
	}
	for _, name := range names {
		token, err := t.token(ctx, name)
		if err != nil {
			refused = append(refused, err)
			if errors.Is(err, ErrNoCustody) {
				break // the remaining tokens are in the key store too
			}
			continue
		}
		client.SetToken(string(token))
		secret, err := client.Logical().ReadWithContext(ctx, path)
		switch {
		case vaultclient.Forbidden(err):
			refused = append(refused, fmt.Errorf("the token %s was denied", name))
		case err != nil:
			return nil, fmt.Errorf("reading %s from pod %s: %w", path, pod, err)
		case secret == nil:
			return nil, fmt.Errorf("reading %s from pod %s: Vault returned no data", path, pod)
		default:
			return secret, nil
		}
	}
	return nil, fmt.Errorf("%w (%s): %w", ErrNoPrivilege, path, t.withTokenHint(errors.Join(refused...)))
}

// Log streams the log of a container. If previous is true, it is the log of the previous instance.
func (t *Target) Log(ctx context.Context, pod, container string, previous bool) (io.ReadCloser, error) {
	stream, err := t.Client.CoreV1().Pods(t.Namespace).GetLogs(pod, &corev1.PodLogOptions{
		Container: container, Previous: previous, Timestamps: true,
	}).Stream(ctx)
	if err != nil {
		return nil, fmt.Errorf("opening the log of container %s in pod %s: %w", container, pod, err)
	}
	return stream, nil
}

// Denied reports whether err means that the run lacks a permission in Kubernetes, Vault or the key store, has no Vault
// token, or is read-only and refused to send the request.
//
// Kubernetes also returns Forbidden when admission rejects a dry run, so check for that case first.
func Denied(err error) bool {
	return vaultclient.Forbidden(err) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) ||
		errors.Is(err, ErrNoPrivilege) || errors.Is(err, ErrNoCustody) || errors.Is(err, ErrReadOnly) ||
		errors.Is(err, custody.ErrDenied) || errors.Is(err, custody.ErrNotFound)
}
