package tenancy

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/terraform"
	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/fixtures/tenant/workload"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/trial"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// The tenants of a run.
const (
	tenantA = ours + "a"
	tenantB = ours + "b"
)

// terraformDir is the subdirectory of the run's directory that holds the tenants' workspaces. They contain no secrets.
const terraformDir = "terraform"

// Env is the environment of the tenancy checks: two tenants, provisioned by Terraform, in a separate cluster.
type Env struct {
	Cluster *tenancy.Cluster
	// Door is the ingress through which the tenants reach Vault.
	Door *tenancy.IngressClient
	A, B tenancy.Tenant
	// Terraform returns the workspace that provisioned a tenant. Its state is kept until the run ends.
	Terraform func(tenancy.Tenant) *runner.Workspace

	tool      runner.Tool
	short     token
	leftovers leftovers
	// databases are the tenants' database engines as this run created them, by path.
	databases map[string]vaultclient.Mount
}

// token is a token of tenant A's service account with the shortest possible lifetime, issued during setup.
type token struct {
	token string
	ends  time.Time
}

// tenants returns the run's tenants. The first call provisions them, and they are removed after all checks. Without a
// tenant cluster, the check is skipped.
func tenants(ctx context.Context, r *conformance.Case) (*Env, error) {
	if r.Tenants.Kubeconfig == "" {
		return nil, r.Skip("no tenant cluster is configured: pass its kubeconfig with --tenant-kubeconfig (`vaultproof certify --profile tenancy` creates one on kind)")
	}
	if r.Target.Plaintext {
		return nil, r.Skip("TLS is disabled (see TLS-05), and tenants connect only over TLS")
	}
	tool, err := runner.Find(r.Tenants.Terraform, r.Tenants.Mirror)
	if err != nil {
		return nil, r.Skip("setting up tenants requires Terraform: %v", err)
	}
	env, err := conformance.Share(ctx, r, "tenants", func(ctx context.Context) (*Env, error) { return setUp(ctx, r, tool) })
	switch {
	case errors.Is(err, tenancy.ErrNoIngress):
		return nil, r.Skip("%v", err)
	case err != nil:
		return nil, r.ObservationError(fmt.Errorf("setting up the tenants: %w", err))
	}
	return env, nil
}

// setUp removes the leftovers of earlier runs and recreates the tenants, in Vault and in the tenant cluster.
func setUp(ctx context.Context, r *conformance.Case, tool runner.Tool) (*Env, error) {
	cluster, err := tenancy.Open(ctx, r.Tenants.Kubeconfig)
	if err != nil {
		return nil, err
	}
	// Setup runs once for all checks, so a brief loss of the active pod would fail all of them.
	if _, err := r.WaitHealthy(ctx, trial.HealthyTimeout); err != nil {
		return nil, err
	}
	ingressClient, err := tenancy.OpenIngress(ctx, r.Target)
	if err != nil {
		return nil, err
	}
	e := &Env{Cluster: cluster, Door: ingressClient, A: cluster.Tenant(tenantA), B: cluster.Tenant(tenantB), tool: tool}
	if err := claim(ctx, r, cluster); err != nil {
		return nil, err
	}
	if err := e.removeLeftovers(ctx, r); err != nil {
		return nil, err
	}
	for _, t := range e.both() { // before registering the cleanup, which must not delete a foreign namespace
		if err := kube.OwnNamespace(ctx, cluster.Client, t.Namespace); err != nil {
			return nil, fmt.Errorf("creating the namespace of tenant %s in the tenant cluster: %w", t.Name, err)
		}
	}
	r.AtEnd(func(ctx context.Context) error { defer ingressClient.Close(); return e.deleteTenantObjects(ctx) })
	for _, t := range e.both() {
		if err := e.createTenantObjects(ctx, t); err != nil {
			return nil, err
		}
	}
	// TEN-01 waits for this token to expire, so issue it before the slow Terraform runs.
	if e.short, err = shortest(ctx, cluster, e.A); err != nil {
		return nil, err
	}
	workspaces := map[string]*runner.Workspace{}
	e.Terraform = func(t tenancy.Tenant) *runner.Workspace { return workspaces[t.Name] }
	for _, t := range e.both() {
		w, err := e.workspace(ctx, r, t)
		if err != nil {
			return nil, err
		}
		workspaces[t.Name] = w
		r.AtEnd(w.Destroy)
		if err := retry(ctx, func() error { return w.Apply(ctx) }); err != nil {
			return nil, fmt.Errorf("tenant %s: %w", t.Name, err)
		}
	}
	return e, asProvisioner(ctx, r, func(c *api.Client) error { return e.recordDatabases(ctx, c) })
}

// plan retries a Terraform plan that fails, as it does while Vault has no active pod.
func plan(ctx context.Context, w *runner.Workspace) ([]runner.Change, error) {
	return retryValue(ctx, w.Plan)
}

// planTenant returns the changes in the plan of a tenant's workspace.
func (e *Env) planTenant(ctx context.Context, t tenancy.Tenant) ([]runner.Change, error) {
	changes, err := plan(ctx, e.Terraform(t))
	return changes, withPrefix("tenant "+t.Name, err)
}

// withPrefix adds context to an error. It returns nil if err is nil.
func withPrefix(prefix string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", prefix, err)
}

func (e *Env) both() []tenancy.Tenant { return []tenancy.Tenant{e.A, e.B} }

// workspace returns the Terraform workspace that provisions a tenant. It connects through the tenants' ingress, and
// reads the target's provisioner token again for each command.
func (e *Env) workspace(ctx context.Context, r *conformance.Case, t tenancy.Tenant) (*runner.Workspace, error) {
	module, err := terraform.Module(terraform.Tenant)
	if err != nil {
		return nil, err
	}
	variables, err := e.variables(ctx, t)
	if err != nil {
		return nil, err
	}
	return runner.Open(runner.Config{
		Tool: e.tool,
		Vault: runner.Vault{
			ServerName: e.Door.Host, CA: r.Target.CA, Dial: e.Door.Dial,
			Token: r.Target.ProvisionerToken,
		},
		Module: module, Variables: variables, Dir: filepath.Join(r.Dir, terraformDir, t.Name),
	})
}

// variables returns the tenant module's input variables. A tenant gets a database if the tenant cluster runs
// PostgreSQL.
func (e *Env) variables(ctx context.Context, t tenancy.Tenant) (map[string]any, error) {
	all := e.Cluster.Variables(t)
	database, err := workload.OpenDatabase(ctx, e.Cluster)
	if errors.Is(err, workload.ErrNoDatabase) {
		return all, nil
	}
	if err != nil {
		return nil, err
	}
	place := workload.PlaceOf(t)
	all["database"] = map[string]any{
		"host": database.Address.Addr().String(), "port": database.Address.Port(), "ca": string(database.CA),
		"name": place.Database, "username": place.Username, "member_of": place.MemberOf, "owner_service_account": place.Owner,
	}
	return all, nil
}

// shortest requests a token with the shortest lifetime and reads its expiry.
func shortest(ctx context.Context, cluster *tenancy.Cluster, t tenancy.Tenant) (token, error) {
	made, err := cluster.Token(ctx, t.Namespace, t.ServiceAccount, "", tenancy.ShortestToken)
	if err != nil {
		return token{}, err
	}
	claims, _, err := claimsOf(made)
	if err != nil {
		return token{}, err
	}
	ends, ok := claims["exp"].(float64)
	if !ok {
		return token{}, fmt.Errorf("the tenant cluster's API server issues tokens that never expire, although a lifetime of %s was requested", tenancy.ShortestToken)
	}
	return token{token: made, ends: time.Unix(int64(ends), 0)}, nil
}
