//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/installer"
	"github.com/vaultproof/vaultproof/deploy/stack"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// second is the namespace and the key prefix of an additional Vault.
const second = "vaultproof-second"

// smallRequests lets the additional Vault share nodes of two CPUs with the stack and Chaos Mesh.
const smallRequests = `kind: StatefulSet
metadata: {name: vault}
spec: {template: {spec: {containers: [{name: vault, resources: {requests: {cpu: 250m, memory: 128Mi}}}]}}}
`

// secondVault grants the additional Vault access to the key store and returns its settings.
func secondVault(t *testing.T) installer.Settings {
	t.Helper()
	endpoint, err := container.Find(t.Context())
	harness.Must(t, err)
	keys := "projects/" + endpoint.Project + "/secrets/" + second + "-"
	err = endpoint.Admin().AddGrants(t.Context(),
		secretmanager.Grant{Principal: "system:serviceaccount:" + second + ":vault", Role: secretmanager.RoleAdmin, Prefix: keys},
		secretmanager.Grant{Principal: "system:serviceaccount:" + target.SystemNamespace + ":" + target.RunnerAccount, Role: secretmanager.RoleAccessor, Prefix: keys},
	)
	harness.Must(t, err)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	harness.Must(t, os.WriteFile(ca, endpoint.CAPEM, 0o600))
	return installer.Settings{
		Host: "second.vaultproof.test", Namespace: second, Snapshots: stack.NoSnapshots,
		Custody: installer.Custody{Project: endpoint.Project, Prefix: second, Endpoint: endpoint.Address, Audience: endpoint.Audience, CAFile: ca},
	}
}

// secondDeployment returns the additional Vault's deployment. It is removed, with data and keys, when the test ends.
func secondDeployment(t *testing.T, config *rest.Config) (kubernetes.Interface, installer.Deployment) {
	t.Helper()
	client, err := kubernetes.NewForConfig(config)
	harness.Must(t, err)
	d, err := secondVault(t).For(t.Context(), client)
	harness.Must(t, err)
	d.Stack.Patches = []stack.Patch{{Text: smallRequests}}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
		defer cancel()
		if _, err := installer.Remove(ctx, config, installer.Removal{Namespace: second, Data: true, Keys: true}); err != nil {
			t.Error(err)
		}
	})
	return client, d
}

// TestASecondVaultIsDeployedAndRemoved deploys a Vault as on any cluster, removes it but keeps its data, redeploys it on
// that data, and removes everything.
func TestASecondVaultIsDeployedAndRemoved(t *testing.T) {
	config := harness.Config(t)
	client, d := secondDeployment(t, config)
	for name, check := range map[string]func() ([]error, error){
		"preflight": func() ([]error, error) { return d.Lacks(t.Context(), config) },
		"test pod":  func() ([]error, error) { return d.Try(t.Context(), config) },
	} {
		if lacks, err := check(); err != nil || len(lacks) > 0 {
			t.Fatalf("the %s check reports missing prerequisites: %v (error: %v)", name, lacks, err)
		}
	}
	harness.Must(t, d.Apply(t.Context(), config))
	originalID := identity(t, client)
	changes, err := d.Changes(t.Context(), config)
	harness.Must(t, err)
	for _, change := range changes {
		if change.Action != kube.Keep {
			t.Errorf("unexpected drift immediately after the deployment: %s", change)
		}
	}
	notes, err := installer.Remove(t.Context(), config, installer.Removal{Namespace: second})
	if err != nil || !strings.Contains(strings.Join(notes, "\n"), "PersistentVolumeClaim data-vault-0") {
		t.Fatalf("Remove reported %q (error: %v), want it to keep PVC data-vault-0", notes, err)
	}
	harness.Must(t, d.Apply(t.Context(), config))
	if again := identity(t, client); again != originalID {
		t.Errorf("the cluster ID after redeploying on the existing PVCs is %s, want %s", again, originalID)
	}
	if _, err := installer.Remove(t.Context(), config, installer.Removal{Namespace: second, Data: true, Keys: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := client.CoreV1().Namespaces().Get(t.Context(), second, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("the namespace was not deleted (error: %v)", err)
	}
	if _, err := client.SchedulingV1().PriorityClasses().Get(t.Context(), "vaultproof-vault", metav1.GetOptions{}); err != nil {
		t.Errorf("removing the second Vault must keep the stack's PriorityClass: %v", err)
	}
}

// identity returns the cluster ID that Vault generated at initialization.
func identity(t *testing.T, client kubernetes.Interface) string {
	t.Helper()
	text, err := kube.Command{Namespace: second, Pod: "vault-0", Container: "vault", Args: []string{"vault", "status", "-format=json"}}.Output(t.Context(), harness.Config(t), client)
	var status struct {
		ID string `json:"cluster_id"`
	}
	if err == nil {
		err = json.Unmarshal([]byte(text), &status)
	}
	if err != nil || status.ID == "" {
		t.Fatalf("vault-0 reported no cluster ID (error: %v)", err)
	}
	return status.ID
}
