package tenancy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/base/owned"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// sweepTimeout bounds the removal of one mount, for which Vault revokes all of its tokens and leases.
const sweepTimeout = 90 * time.Second

// leftovers holds the evidence that a tenant in Vault is from an interrupted run. The module's descriptions are not
// enough, because operators create real tenants with the same module.
type leftovers struct {
	// artifacts contains the directories of earlier runs, with their Terraform states.
	artifacts string
	// apiServer is that of the tenant cluster if an interrupted run left its namespaces there, and is otherwise empty.
	apiServer string
}

// removeLeftovers removes the tenants of an interrupted run from Vault. Call it before the tenants' namespaces are
// created, because they are evidence.
func (e *Env) removeLeftovers(ctx context.Context, r *conformance.Case) error {
	e.leftovers = leftovers{artifacts: filepath.Dir(r.Dir)}
	interrupted, err := kube.HasNamespace(ctx, e.Cluster.Client, e.A.Namespace)
	if err != nil {
		return err
	}
	if interrupted {
		e.leftovers.apiServer = e.Cluster.APIServer
	}
	// Only TEN-12 needs the names of the third tenant.
	third := owned.Warn(e.sweepVault(ctx, r, e.Cluster.Tenant(newcomer)))
	return errors.Join(e.sweepVault(ctx, r, e.A), e.sweepVault(ctx, r, e.B), third)
}

// sweepVault removes what an interrupted run left of a tenant in Vault, because it could not be created again. If any
// of the tenant's names belongs to another client, it removes nothing and returns an [owned.Kept].
func (e *Env) sweepVault(ctx context.Context, r *conformance.Case, t tenancy.Tenant) error {
	var stuck []vaultclient.Mount
	err := r.Target.WithProvisioner(ctx, func(c *api.Client) (err error) {
		stuck, err = e.leftovers.remove(ctx, c, t)
		return err
	})
	if err == nil && len(stuck) > 0 {
		err = r.Target.WithRoot(ctx, func(ctx context.Context, root *api.Client) error { return forceUnmount(ctx, root, stuck) })
	}
	return withPrefix("making room for the test tenant "+t.Name, err)
}

// remove returns the secrets engines that Vault could not unmount.
func (l leftovers) remove(ctx context.Context, c *api.Client, t tenancy.Tenant) (stuck []vaultclient.Mount, err error) {
	c.SetClientTimeout(sweepTimeout)
	mounts, err := l.mounts(ctx, c, t)
	policies := tenantPolicies(t)
	for _, policy := range policies {
		_, foreign := policy.Verify(ctx, c)
		err = errors.Join(err, foreign)
	}
	if err != nil {
		return nil, err
	}
	for _, policy := range policies {
		if err := policy.Delete(ctx, c); err != nil {
			return nil, err
		}
	}
	for _, mount := range mounts {
		err := mount.Remove(ctx, c)
		if err != nil && (mount.Path == authPath(t) || owned.IsKept(err)) {
			return nil, err
		}
		if err != nil {
			stuck = append(stuck, mount)
		}
	}
	return stuck, nil
}

// forceUnmount unmounts engines whose leases Vault cannot revoke because the database is gone.
func forceUnmount(ctx context.Context, root *api.Client, mounts []vaultclient.Mount) error {
	root.SetClientTimeout(sweepTimeout)
	var errs []error
	for _, mount := range mounts {
		err := mount.ForceRevokeLeases(ctx, root, "")
		if err == nil {
			err = mount.Remove(ctx, root)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func authPath(t tenancy.Tenant) string { return "auth/" + t.Mount }

// moduleDescription matches the description of a tenant's mount. The first release wrote no state ID.
var moduleDescription = regexp.MustCompile(`^Tenant (\S+): [^()]+?(?: \(state ([^()]+)\))?\.$`)

// stateID returns the ID of the Terraform state that created a mount. ok is false unless the module created it.
func stateID(mount vaultclient.Mount, t tenancy.Tenant) (id string, ok bool) {
	parts := moduleDescription.FindStringSubmatch(mount.Description)
	if parts == nil || parts[1] != t.Name {
		return "", false
	}
	return parts[2], true
}

// mounts returns the tenant's mounts that are proven to be leftovers, and an [owned.Kept] for each other one.
func (l leftovers) mounts(ctx context.Context, c *api.Client, t tenancy.Tenant) (proven []vaultclient.Mount, err error) {
	states, err := l.states(t)
	if err != nil {
		return nil, err
	}
	inState := func(value string) bool { return value != "" && strings.Contains(states, strconv.Quote(value)) }
	clusterState, inCluster, err := l.stateInCluster(ctx, c, t)
	if err != nil {
		return nil, err
	}
	var kept []error
	for _, path := range []string{t.KV, t.Transit, t.Database, authPath(t)} {
		mount, err := vaultclient.ReadMount(ctx, c, path)
		if err != nil {
			return nil, err
		}
		id, ok := stateID(mount, t)
		switch {
		case mount.Accessor == "":
		case ok && (inState(id) || inState(mount.Accessor) || inCluster && id == clusterState):
			proven = append(proven, mount)
		default:
			kept = append(kept, mount.Kept("no run in "+l.artifacts+" or in the tenant cluster has a record of it"))
		}
	}
	return proven, errors.Join(kept...)
}

// states returns the text of the tenant's Terraform states of all runs.
func (l leftovers) states(t tenancy.Tenant) (string, error) {
	runs, err := os.ReadDir(l.artifacts)
	if err != nil {
		return "", fmt.Errorf("listing earlier runs: %w", err)
	}
	var all strings.Builder
	for _, run := range runs {
		// Most runs have no such file, and one that cannot be read proves nothing.
		state, _ := os.ReadFile(filepath.Join(l.artifacts, run.Name(), terraformDir, t.Name, runner.StateFile))
		all.Write(state)
	}
	return all.String(), nil
}

// stateInCluster returns the state ID of a tenant whose logins come from the namespace of an interrupted run. That is
// the proof if the run's artifacts are lost, as in a CI job.
func (l leftovers) stateInCluster(ctx context.Context, c *api.Client, t tenancy.Tenant) (id string, ok bool, err error) {
	if l.apiServer == "" {
		return "", false, nil
	}
	auth, err := vaultclient.ReadMount(ctx, c, authPath(t))
	id, ok = stateID(auth, t)
	if err != nil || !ok {
		return "", false, err
	}
	for _, entry := range []vaultclient.Entry{
		{Path: configPath(t), Values: map[string]any{"kubernetes_host": l.apiServer}},
		{Path: rolePath(t, t.Role), Values: map[string]any{"bound_service_account_namespaces": []string{t.Namespace}}},
	} {
		exists, err := entry.Verify(ctx, c)
		if err != nil || !exists {
			_, failed := owned.Split(err)
			return "", false, failed
		}
	}
	return id, true, nil
}

// tenantPolicies returns the tenant's policies. Each must have the module's first line, and no rule that neither the
// module nor TEN-06 writes.
func tenantPolicies(t tenancy.Tenant) (policies []vaultclient.Entry) {
	written := map[string]string{
		t.KV + "/data/*": "create read update delete", t.KV + "/metadata/*": "read list",
		t.Transit + "/encrypt/app": "create update", t.Transit + "/decrypt/app": "update",
		"auth/token/lookup-self": "read", "auth/token/renew-self": "update", "auth/token/revoke-self": "update",
		t.Database + "/creds/" + t.Role: "read", "sys/leases/renew": "update", "sys/leases/revoke": "update",
		t.Database + "/config/" + t.Mount: "update", t.Database + "/rotate-root/" + t.Mount: "update",
		tenancy.Prefix + ours + "*": "read",
	}
	header := regexp.MustCompile(`^# The \w+ of tenant ` + regexp.QuoteMeta(t.Name) + `[:'].* Made by Terraform\b`)
	recognize := func(stored map[string]any) bool {
		text, _ := stored["policy"].(string)
		rules, err := vaulthcl.ParsePolicy(text)
		foreign := func(r vaulthcl.Rule) bool {
			return written[r.Path] == "" || written[r.Path] != strings.Join(r.Capabilities, " ")
		}
		return err == nil && header.MatchString(text) && !slices.ContainsFunc(rules, foreign)
	}
	for _, name := range []string{t.Policy, t.Mount + "-database-owner"} {
		policies = append(policies, vaultclient.Entry{Path: "sys/policies/acl/" + name, Recognize: recognize})
	}
	return policies
}
