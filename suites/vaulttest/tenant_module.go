package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// roleCopySuffix ends the name of the role with which Tenant.Client logs in.
const roleCopySuffix = "-vaulttest"

const policiesPath = "sys/policies/acl/"

// tenantModule manages a tenant's objects in Vault. Its Terraform state is the proof that a test created them.
type tenantModule struct {
	config          runner.Config // without variables
	withProvisioner provisioner
	waitHealthy     func(context.Context)
	// wrote reports whether this process has written a path with [Vault.Client].
	wrote func(path string) bool
}

func (v *Vault) tenantModule(ctx context.Context, name string) (*tenantModule, error) {
	engine, err := v.env.Terraform(ctx, images.HashiCorp)
	if err != nil {
		return nil, err
	}
	files, moduleErr := terraform.Module(terraform.Tenant)
	dir, err := v.stateDir(ctx, name)
	if err := errors.Join(moduleErr, err); err != nil {
		return nil, err
	}
	return &tenantModule{
		config: runner.Config{
			Tool: runner.Tool{Binary: engine.Path, Mirror: engine.Mirror},
			Vault: runner.Vault{
				Address: v.Target.Address(), ServerName: v.ServerName, CA: v.CA, Dial: v.dial, Token: v.Target.ProvisionerToken,
			},
			Module: files, Dir: dir,
		},
		withProvisioner: v.Target.WithProvisioner,
		waitHealthy:     func(ctx context.Context) { _, _ = v.Target.WaitHealthy(ctx) },
		wrote:           v.usage.wrote,
	}, nil
}

// stateDir is the same for each test of this Vault, so that the next one finds the state of a killed test.
func (v *Vault) stateDir(ctx context.Context, name string) (string, error) {
	namespace, err := v.Target.Client.CoreV1().Namespaces().Get(ctx, v.Target.Namespace, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	base, err := os.UserCacheDir()
	return filepath.Join(base, "vaultproof", "tenants", string(namespace.UID)+"-"+name), err
}

// removeLeftover deletes the tenant of a killed test, unless another client has recreated or changed a part of it.
func (m *tenantModule) removeLeftover(ctx context.Context) error {
	_, err := os.Stat(filepath.Join(m.config.Dir, runner.StateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return os.RemoveAll(m.config.Dir)
	}
	config := m.config
	config.Abandoned = true
	config.CallerWrites = func(path, field string) bool { // in configure and Verify
		limits := []string{"token_ttl", "token_max_ttl", "token_period", "default_ttl"}
		return strings.HasSuffix(path, roleCopySuffix) || slices.Contains(limits, field)
	}
	workspace, err := runner.Open(config)
	if err == nil {
		err = m.destroy(ctx, workspace)
	}
	if err != nil {
		return fmt.Errorf("cannot delete the tenant that an earlier test had under this name; "+
			"if it is in use now, choose another name: %w", err)
	}
	return nil
}

// apply creates the tenant. It passes the cleanup to atEnd first, because a failed apply can leave a part of it.
func (m *tenantModule) apply(ctx context.Context, state *tenantState, variables map[string]any, atEnd func(func(context.Context) error)) error {
	config := m.config
	config.Variables = variables
	config.CallerWrites = func(path, _ string) bool { return m.wrote(path) }
	workspace, err := runner.Open(config)
	if err != nil {
		return err
	}
	atEnd(func(ctx context.Context) error {
		if err := m.destroy(ctx, workspace); err != nil {
			return fmt.Errorf("deleting tenant %s: %w", state.names.Name, err)
		}
		m.deleteEntity(ctx, state)
		return nil
	})
	if err := workspace.Apply(ctx); err != nil {
		return err
	}
	state.mounts, err = workspace.Mounts()
	return err
}

// destroy deletes the tenant and its state. It changes nothing if any part is not as Terraform left it.
func (m *tenantModule) destroy(ctx context.Context, workspace *runner.Workspace) error {
	// An interrupted fault may have left Vault without a leader. If it stays unhealthy, the next call reports the error.
	recovery, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	m.waitHealthy(recovery)
	mounts, err := workspace.Mounts()
	if err := errors.Join(err, workspace.Verify(ctx)); err != nil {
		return err
	}
	var revokeErr error
	for _, mount := range mounts {
		if mount.Type != "database" {
			continue
		}
		// If the database is already deleted, its leases would block the unmount.
		policy := fmt.Sprintf(`path "sys/mounts" { capabilities = ["read"] }
path "sys/leases/revoke-force/%s/creds" { capabilities = ["update", "sudo"] }`, mount.Path)
		revokeErr = m.withProvisioner.withPolicy(ctx, policy, func(c *api.Client) error {
			return mount.ForceRevokeLeases(ctx, c, "creds")
		})
	}
	if err := workspace.Destroy(ctx); err != nil {
		return errors.Join(err, revokeErr)
	}
	return os.RemoveAll(m.config.Dir)
}

// deleteEntity deletes the identity entity of the tenant's service account, which Vault keeps when its auth method is
// disabled. A failure is only logged, because the entity grants nothing without that method.
func (m *tenantModule) deleteEntity(ctx context.Context, state *tenantState) {
	login, err := state.mount("auth/" + state.names.Mount)
	if err != nil || state.entity == "" {
		return
	}
	policy := fmt.Sprintf(`path "identity/entity/id/%s" { capabilities = ["read", "delete"] }
path "identity/entity-alias/id/*" { capabilities = ["delete"] }`, state.entity)
	err = m.withProvisioner.withPolicy(ctx, policy, func(c *api.Client) error {
		return vaultclient.Entity{ID: state.entity, MountAccessor: login.Accessor}.Delete(ctx, c)
	})
	if err != nil {
		slog.Warn("cannot delete the identity entity of a tenant", "tenant", state.names.Name, "reason", err.Error())
	}
}

// mount returns the tenant's mount that is at a path or contains it. The fields of a Tenant are no proof of ownership,
// because a test can set them.
func (s *tenantState) mount(path string) (vaultclient.Mount, error) {
	if s != nil {
		for _, mount := range s.mounts {
			if strings.HasPrefix(path+"/", mount.Path+"/") && fs.ValidPath(path) {
				return mount, nil
			}
		}
	}
	return vaultclient.Mount{}, fmt.Errorf("%q is not in a mount that this test created: use an unmodified result of Vault.Tenant", path)
}
