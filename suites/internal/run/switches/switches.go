// Package switches connects a run to the node power and the key store of vaultproof's kind cluster, for the faults
// that the Kubernetes API cannot inject. It imports no checks.
package switches

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/vaultproof/vaultproof/deploy/terraform/runner"
	"github.com/vaultproof/vaultproof/fixtures/cluster"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/run"
)

// adminTokenEnv holds the admin token of the key store that --custody-admin
// names. A flag would show it in the process list.
const adminTokenEnv = "VAULTPROOF_CUSTODY_ADMIN_TOKEN"

// stackNamespace and stackAccount identify the stack's pods to the key store.
const (
	stackNamespace = "vault"
	stackAccount   = "vault"
)

// Connect returns the clients for the node power and the key store, if the cluster is vaultproof's kind cluster. Checks
// that require a missing one report that themselves, but it is an error if the options name one that does not exist.
func Connect(ctx context.Context, o conformance.Options) (clients run.Clients, err error) {
	if err := checkTenants(o.Tenants); err != nil {
		return clients, err
	}
	name := o.KindCluster
	if name == "" && o.ClusterName != "" {
		owned, err := cluster.Owned(ctx, o.ClusterName)
		if err != nil {
			return clients, fmt.Errorf("checking whether vaultproof created cluster %s: %w", o.ClusterName, err)
		}
		if owned {
			name = o.ClusterName
		}
	}
	if name != "" {
		power, err := cluster.NewPower(ctx, name)
		if err != nil {
			return clients, err
		}
		clients.Power, clients.Outside = power, o.Outside
		if o.Outside == "" {
			clients.Outside, err = container.Outside(ctx)
			if err != nil {
				slog.Warn("cannot find the external test host of the kind cluster, so egress from Vault's pods is evaluated only from their NetworkPolicies", "reason", err.Error())
			}
		}
	}
	namespace := cmp.Or(o.Namespace, stackNamespace)
	// The key store of the kind cluster belongs to the stack, so its faults say nothing about another Vault.
	if o.CustodyAdmin == "" && (namespace != stackNamespace || o.TargetFile != "") {
		return clients, nil
	}
	admin, err := custodyAdmin(ctx, o.CustodyAdmin, name)
	if err != nil || admin == nil {
		return clients, err
	}
	clients.CustodySwitch = switchFor(*admin, namespace)
	return clients, nil
}

func switchFor(admin secretmanager.AdminClient, namespace string) *secretmanager.Switch {
	return &secretmanager.Switch{Admin: admin, Principal: "system:serviceaccount:" + namespace + ":" + stackAccount}
}

// KeyStoreOf returns the switch that makes the kind cluster's key store fail for one stack. It returns an error unless
// that stack uses it.
func KeyStoreOf(ctx context.Context, t *target.Target) (*secretmanager.Switch, error) {
	refusal := errors.New("only the test key store of the hardened stack on kind can be made to fail")
	address := t.KeyStoreConfig().Endpoint
	if address == "" || t.SidecarContainer == "" {
		return nil, refusal
	}
	server, err := container.Find(ctx)
	if err != nil || server.Address != address {
		return nil, fmt.Errorf("%w: %w", refusal, cmp.Or(err, errors.New("this Vault uses "+address)))
	}
	return switchFor(server.Admin(), t.Namespace), nil
}

// checkTenants verifies the tenancy options. The checks that require Terraform report if it is missing.
func checkTenants(t conformance.Tenants) error {
	if t.Kubeconfig == "" {
		if t.Terraform != "" || t.Mirror != "" {
			return errors.New("--terraform and --terraform-mirror require --tenant-kubeconfig")
		}
		return nil
	}
	if _, err := os.Stat(t.Kubeconfig); err != nil {
		return fmt.Errorf("cannot read the kubeconfig of the tenant cluster (%w): check --tenant-kubeconfig", err)
	}
	if (target.ClusterSelection{Kubeconfig: t.Kubeconfig}).RequireContext() != nil {
		return errors.New("the file of --tenant-kubeconfig has several contexts: " +
			"pass one with the output of `kubectl --context CONTEXT config view --minify --flatten`")
	}
	if _, err := runner.Find(t.Terraform, t.Mirror); err != nil && !errors.Is(err, runner.ErrNoTool) {
		return err
	}
	return nil
}

// custodyAdmin returns the key store's admin client for url, or else for the kind cluster's key store. It returns nil
// if there is neither.
func custodyAdmin(ctx context.Context, url, kindCluster string) (*secretmanager.AdminClient, error) {
	if url != "" {
		token := os.Getenv(adminTokenEnv)
		if token == "" {
			return nil, fmt.Errorf("--custody-admin %s requires the admin token of that server in $%s", url, adminTokenEnv)
		}
		return &secretmanager.AdminClient{URL: url, Token: token}, nil
	}
	if kindCluster == "" {
		return nil, nil
	}
	endpoint, err := container.Find(ctx)
	if errors.Is(err, container.ErrNotRunning) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("finding the Secret Manager server of kind cluster %s: %w", kindCluster, err)
	}
	admin := endpoint.Admin()
	return &admin, nil
}
