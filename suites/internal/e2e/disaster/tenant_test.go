//go:build e2e

package disaster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/fixtures/tenant/tenancy"
	"github.com/vaultproof/vaultproof/pkg/vault/vaultclient"
)

// tenant runs in Vault's cluster, so the disaster also replaces its API server.
var tenant = tenancy.NewTenant("a")

// writes is the number of secrets that the tenant stores before the snapshot.
const writes = 200

const tenantObjects = `apiVersion: v1
kind: Namespace
metadata: {name: tenant-a}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: app, namespace: tenant-a}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: disaster-login}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects: [{kind: ServiceAccount, name: app, namespace: tenant-a}]
`

const tenantPolicy = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: tenant-a, namespace: %s}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: vault, component: server}}
  policyTypes: [Egress]
  egress: [{to: [{ipBlock: {cidr: %s/32}}], ports: [{port: %d}]}]
`

// moveTenant creates the tenant's service account in a site, and points the tenant's files at that cluster.
func (s *site) moveTenant(ctx context.Context, t *testing.T) {
	s.terminal(t).apply(tenantObjects)
	own, err := tenancy.Connect(ctx, s.config)
	harness.Must(t, err)
	s.write(t, "tenants/a.tfvars", fmt.Sprintf("name = %q\nkubernetes_host = %q\nkubernetes_ca = %q\naudience = %q\n",
		tenant.Name, own.APIServer, own.CA, own.Audience))
	server, err := netip.ParseAddrPort(strings.TrimPrefix(own.APIServer, "https://"))
	harness.Must(t, err)
	s.write(t, "tenants/a-networkpolicy.yaml", fmt.Sprintf(tenantPolicy, s.namespace, server.Addr(), server.Port()))
}

// exportToken reads the provisioner token from the key store, for gcloud.
func (s *site) exportToken(ctx context.Context, t *testing.T) {
	token, err := s.vault.Load().ProvisionerToken(ctx)
	harness.Must(t, err)
	s.write(t, "token", string(token))
}

// clientWith returns a client that trusts the CA which the page's command has saved.
func (s *site) clientWith(t *testing.T, token string) *api.Client {
	roots := x509.NewCertPool()
	ca, err := os.ReadFile(s.path("vault-ca.crt"))
	harness.Must(t, err)
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(transport.CloseIdleConnections)
	client, err := vaultclient.New(&api.Config{
		Address: "https://" + s.relay.Address(), HttpClient: &http.Client{Transport: transport}, Timeout: time.Minute,
	}, token)
	harness.Must(t, err)
	return client
}

// login returns a Vault token for the tenant's service account in this site.
func (s *site) login(ctx context.Context, t *testing.T) (string, error) {
	own, err := tenancy.Connect(ctx, s.config)
	harness.Must(t, err)
	jwt, err := own.Token(ctx, tenant.Namespace, tenant.ServiceAccount, "", tenancy.ShortestToken)
	harness.Must(t, err)
	auth, err := tenancy.LoginWith(ctx, s.clientWith(t, ""), tenant.Mount, tenant.Role, jwt)
	if err != nil {
		return "", err
	}
	return auth.ClientToken, nil
}

// secrets logs in, and returns the tenant's secrets engine.
func (s *site) secrets(ctx context.Context, t *testing.T) *api.KVv2 {
	t.Helper()
	token, err := s.login(ctx, t)
	harness.Must(t, err)
	return s.clientWith(t, token).KVv2(tenant.KV)
}

func (s *site) writeSecrets(ctx context.Context, t *testing.T) {
	kv := s.secrets(ctx, t)
	for i := range writes {
		_, err := kv.Put(ctx, strconv.Itoa(i), map[string]any{"value": strconv.Itoa(i)})
		harness.Must(t, err)
	}
}

func requireSecrets(ctx context.Context, t *testing.T, kv *api.KVv2) {
	t.Helper()
	for i := range writes {
		NewWithT(t).Expect(kv.Get(ctx, strconv.Itoa(i))).To(HaveField("Data", HaveKeyWithValue("value", strconv.Itoa(i))))
	}
}
