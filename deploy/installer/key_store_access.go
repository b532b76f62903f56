package installer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"cloud.google.com/go/iam/apiv1/iampb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/bootstrap/keys"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

const (
	// accessTimeout limits the check of the key store, which the pods may reach even if this machine cannot.
	accessTimeout = 20 * time.Second
	// newSecretPolls is how often a new secret's permissions are queried. Google reports none until it sees the secret.
	newSecretPolls = 4
	// fewestShares is the number of unseal keys that every Vault has, whatever its sidecar's settings.
	fewestShares = 3
)

// sidecarPermissions are required on every secret.
var sidecarPermissions = []string{
	"secretmanager.versions.access", "secretmanager.versions.add", "secretmanager.versions.disable", "secretmanager.versions.list",
}

// CheckKeyStoreAccess calls the key store as Vault's service account, and reports a permission that it lacks. Vault's
// namespace must exist. If access cannot be determined, it logs a warning, and the sidecar reports a denial later.
func (d Deployment) CheckKeyStoreAccess(ctx context.Context, config *rest.Config, client kubernetes.Interface) ([]error, error) {
	return d.checkKeyStoreAccess(ctx, client, target.KeyStoreDialer(config, client, d.Stack.Namespace))
}

// dialer opens a connection to a key store other than Google's.
type dialer = func(ctx context.Context, address string) (net.Conn, error)

func (d Deployment) checkKeyStoreAccess(ctx context.Context, client kubernetes.Interface, dial dialer) ([]error, error) {
	limited, cancel := context.WithTimeout(ctx, accessTimeout)
	defer cancel()
	own := d.Stack.Custody
	check := accessCheck{
		stack:    d.Stack,
		accounts: &remover{Namespace: d.Stack.Namespace, client: client},
		config: custody.Config{
			Project: own.Project, Region: own.Region, Endpoint: own.Endpoint, Audience: own.Audience, CAPEM: own.CAPEM, Dial: dial,
		},
	}
	if own.Endpoint == "" { // without an endpoint, the client would use the user's credentials
		check.config = custody.Config{Project: own.Project, Region: own.Region, Endpoint: googleEndpoint}
	}
	missing, err := check.run(limited)
	if missing != "" {
		return []error{fmt.Errorf("service account %s/%s lacks %s: grant it, or use the namespace and custody.prefix "+
			"of the output test_stack of deploy/terraform/gke", d.Stack.Namespace, vaultAccount, missing)}, nil
	}
	if err != nil && ctx.Err() == nil {
		slog.Warn("cannot determine whether Vault has access to the key store", "reason", err.Error())
	}
	return nil, ctx.Err()
}

// accessCheck uses one connection to the key store, on which it changes its identity.
type accessCheck struct {
	stack    stack.Options
	accounts *remover
	config   custody.Config
	identity switchedTokens
	store    *custody.Client
	created  []string
}

// run describes the first missing grant. It returns "" if the service account has all required permissions.
func (c *accessCheck) run(ctx context.Context) (missing string, err error) {
	if c.identity.TokenSource, err = c.vaultTokens(ctx); err != nil {
		return "", err
	}
	c.config.TokenSource = &c.identity
	if c.store, err = custody.Dial(ctx, c.config); err != nil {
		return "", err
	}
	defer c.store.Close()
	ring := keys.Ring{Prefix: cmp.Or(c.stack.Custody.Prefix, stack.DefaultPrefix)}
	secrets := []string{ring.Root(), ring.Provisioner(), ring.Handover(), ring.ProofID(), ring.ClaimID()}
	for i := range fewestShares {
		secrets = append(secrets, ring.Share(i))
	}
	for _, id := range secrets {
		needed := sidecarPermissions
		if id == ring.Root() {
			needed = append(slices.Clone(needed), "secretmanager.versions.destroy")
		}
		missing, err = c.missingOn(ctx, id, needed)
		if missing != "" {
			c.deleteCreated(ctx)
		}
		if missing != "" || err != nil {
			break
		}
	}
	return missing, err
}

// missingOn creates a secret as the sidecar would, because Google reports no permissions on one that does not exist.
func (c *accessCheck) missingOn(ctx context.Context, id string, needed []string) (string, error) {
	project, polls := "projects/"+c.config.Project, 1
	switch err := c.store.Create(ctx, id); {
	case err == nil:
		c.created, polls = append(c.created, id), newSecretPolls
	case status.Code(err) == codes.PermissionDenied: // harmless if an administrator has created the secret
		_, err := c.store.Versions(ctx, id)
		if status.Code(err) == codes.PermissionDenied || errors.Is(err, custody.ErrNotFound) {
			return fmt.Sprintf("secretmanager.secrets.create on %s, and cannot use an existing secret %s", project, id), nil
		}
	case !errors.Is(err, custody.ErrExists):
		return "", err
	}
	request := &iampb.TestIamPermissionsRequest{Resource: project + "/secrets/" + id, Permissions: needed}
	for poll := 1; ; poll++ {
		granted, err := c.store.API().TestIamPermissions(ctx, request)
		if err != nil {
			return "", fmt.Errorf("testing the permissions on %s: %w", request.Resource, err)
		}
		lacking := slices.DeleteFunc(slices.Clone(needed), func(p string) bool { return slices.Contains(granted.Permissions, p) })
		if len(lacking) == 0 {
			return "", nil
		}
		if len(granted.Permissions) > 0 || poll == polls {
			return strings.Join(lacking, ", ") + " on " + request.Resource, nil
		}
		if err := timeline.Sleep(ctx, pollInterval); err != nil {
			return "", err
		}
	}
}

// deleteCreated deletes the empty secrets of a failed check, because Terraform could not create those names again.
func (c *accessCheck) deleteCreated(ctx context.Context) {
	if len(c.created) == 0 {
		return
	}
	var err error
	c.identity.TokenSource, err = c.removerTokens(ctx)
	for i := 0; err == nil && i < len(c.created); i++ {
		err = owned.Warn(c.store.DeleteOwned(ctx, c.created[i], custody.Proof{Empty: true}))
	}
	if err != nil {
		slog.Warn("the permission check left empty secrets in the key store", "secrets", c.created, "reason", err.Error())
	}
}
