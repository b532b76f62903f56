//go:build e2e

package bystander

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/oauth2"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/container"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

const (
	// project is not the hardened stack's, so its secrets can have the same names.
	project = "bystander"
	// stackPrincipal is the identity of the sidecar that the test deploys.
	stackPrincipal = "system:serviceaccount:" + stackNamespace + ":vault"
)

// foreignSecrets belong to a Vault with the prefix vault that vaultproof did not initialize, and to one with the prefix
// vault-twin.
var foreignSecrets = []string{
	"vault-root-token", "vault-unseal-share-0", "vault-unseal-share-1", "vault-twin-root-token", "vault-twin-unseal-share-0",
}

// keyStore is the third party's project in the test Secret Manager.
type keyStore struct {
	*custody.Client
	server *container.Endpoint
}

// fillKeyStore stores the foreign secrets until the test ends. The next `vaultproof up` replaces the grants.
func (s *site) fillKeyStore(t *testing.T) *keyStore {
	server, err := container.Find(t.Context())
	harness.Must(t, err)
	for _, principal := range []string{"system:serviceaccount:" + shopNamespace + ":app", stackPrincipal} {
		grant := secretmanager.Grant{Principal: principal, Role: secretmanager.RoleAdmin, Prefix: "projects/" + project}
		harness.Must(t, server.Admin().AddGrants(t.Context(), grant))
	}
	token, err := s.shopToken(t.Context(), server.Audience)
	harness.Must(t, err)
	client, err := custody.Dial(t.Context(), custody.Config{
		Project: project, Endpoint: server.HostAddress, CAPEM: server.CAPEM, Audience: server.Audience,
		TokenSource: oauth2.StaticTokenSource(&oauth2.Token{AccessToken: token, TokenType: "Bearer"}),
	})
	harness.Must(t, err)
	k := &keyStore{Client: client, server: server}
	harness.Cleanup(t, func(ctx context.Context) error { return errors.Join(k.empty(ctx), k.Close()) })
	harness.Must(t, k.empty(t.Context()))
	for _, id := range foreignSecrets {
		harness.Must(t, k.Create(t.Context(), id))
		_, err := k.Add(t.Context(), id, []byte(rand.Text()))
		harness.Must(t, err)
	}
	return k
}

func (k *keyStore) empty(ctx context.Context) error {
	ids, err := k.List(ctx)
	for _, id := range ids {
		err = errors.Join(err, k.Delete(ctx, id))
	}
	return err
}

// deploy prepares the deployment of a stack with the prefix of the foreign secrets, whose Vault requests this much CPU.
func (s *site) deploy(t *testing.T, cpu string) *harness.Process {
	server, dir := s.keyStore.server, t.TempDir()
	ca, config := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "stack.yaml")
	harness.Must(t, os.WriteFile(ca, server.CAPEM, 0o600))
	harness.Must(t, os.WriteFile(config, fmt.Appendf(nil, cpuPatch, cpu), 0o600))
	return command(t, "deploy", "--config", config, "--namespace", stackNamespace, "--host", "bystander.vaultproof.test",
		"--custody-project", project, "--custody-prefix", "vault", "--snapshots", "none",
		"--custody-endpoint", server.Address, "--custody-audience", server.Audience, "--custody-ca-file", ca)
}

const cpuPatch = `patches:
  - patch: |
      kind: StatefulSet
      metadata: {name: vault}
      spec: {template: {spec: {containers: [{name: vault, resources: {requests: {cpu: %s}}}]}}}
`

// deployOnFullNodes deploys a stack that fits the nodes only without the third party's Vault.
func (s *site) deployOnFullNodes(t *testing.T) {
	active, err := s.target.Active(t.Context())
	harness.Must(t, err)
	node, err := s.client.CoreV1().Nodes().Get(t.Context(), active.Pod.Spec.NodeName, metav1.GetOptions{})
	harness.Must(t, err)
	const headroom = 400 // millicores; enough for the sidecar, but less than the third party's Vault requests
	cpu := fmt.Sprintf("%dm", node.Status.Allocatable.Cpu().MilliValue()-headroom)
	requireOutput(t, s.deploy(t, cpu).Run(), "would evict other pods", "nothing was deployed")
}

// removeNextToForeignKeys deploys a stack with the prefix of the foreign secrets by mistake, and removes it with its keys.
func (s *site) removeNextToForeignKeys(t *testing.T) {
	server, began := s.keyStore.server, time.Now()
	deploy := s.deploy(t, "100m").Start()
	// The deployment never becomes ready, because the sidecar does not initialize Vault next to those secrets.
	await(t, "waiting for a sidecar to find the foreign secrets", func(ctx context.Context) error {
		calls, err := server.Admin().AccessLog(ctx, began)
		if err != nil || slices.ContainsFunc(calls, isSidecarReadingForeignSecret) {
			return err
		}
		return errors.New("no sidecar has read one")
	})
	deploy.Kill()

	remove := command(t, "remove", "--namespace", stackNamespace, "--data", "--keys", "--confirm", stackNamespace).MustSucceed()
	sets, err := s.client.AppsV1().StatefulSets(stackNamespace).List(t.Context(), metav1.ListOptions{})
	harness.Must(t, err)
	if len(sets.Items) > 0 {
		t.Errorf("remove left StatefulSet %s", sets.Items[0].Name)
	}
	requireOutput(t, remove, "gcloud secrets delete")
}

func isSidecarReadingForeignSecret(call secretmanager.AccessEntry) bool {
	return call.Principal == stackPrincipal &&
		slices.ContainsFunc(foreignSecrets, func(id string) bool { return strings.Contains(call.Resource, "/secrets/"+id) })
}
