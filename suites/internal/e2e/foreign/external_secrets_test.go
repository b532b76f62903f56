//go:build e2e

package e2e

import (
	"context"
	"encoding/base64"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/expect"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/kindenv"
)

// externalSecretsManifests are formatted with the namespace, the image and Vault's CA. The secret refreshes hourly, so
// its Ready condition stays true during the test, whatever happens to its role.
const externalSecretsManifests = `apiVersion: v1
kind: ServiceAccount
metadata: {name: operator, namespace: %[1]s}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: operator, namespace: %[1]s}
rules:
  - {apiGroups: [external-secrets.io], resources: ["*"], verbs: ["*"]}
  - {apiGroups: [""], resources: [secrets, events, serviceaccounts, serviceaccounts/token], verbs: ["*"]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: operator, namespace: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: operator}
subjects: [{kind: ServiceAccount, name: operator, namespace: %[1]s}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: operator, namespace: %[1]s}
spec:
  selector: {matchLabels: {app: operator}}
  template:
    metadata: {labels: {app: operator}}
    spec:
      serviceAccountName: operator
      containers: [{name: operator, image: %[2]q, imagePullPolicy: Never, env: [{name: NAMESPACE, value: %[1]s}]}]
---
apiVersion: external-secrets.io/v1
kind: SecretStore
metadata: {name: vault, namespace: %[1]s}
spec:
  provider:
    vault:
      server: https://vault-0.vault-internal:8200
      caBundle: %[3]q
      path: secret
      version: v1
      auth: {kubernetes: {mountPath: kubernetes, role: shop, serviceAccountRef: {name: default}}}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: shop, namespace: %[1]s}
spec:
  refreshInterval: 1h
  secretStoreRef: {name: vault}
  data: [{secretKey: password, remoteRef: {key: shop, property: password}}]
`

// testExternalSecrets runs the real operator. A failover passes, and fails if the operator's role is removed during it.
func testExternalSecrets(t *testing.T, config *rest.Config, l clientLab) {
	harness.Must(t, kindenv.Environment(t).LoadExternalSecrets(t.Context()))
	namespace := l.Target.Namespace
	l.write(t, "auth/kubernetes/config", map[string]any{"kubernetes_host": "https://kubernetes.default.svc", "token_reviewer_jwt": ""})
	l.write(t, "sys/mounts/secret", map[string]any{"type": "kv"})
	l.write(t, "secret/shop", map[string]any{"password": "example"})
	l.write(t, "sys/policies/acl/shop", map[string]any{"policy": `path "secret/shop" { capabilities = ["read"] }`})
	l.write(t, "auth/kubernetes/role/shop", map[string]any{"bound_service_account_names": "default", "bound_service_account_namespaces": namespace, "token_policies": "shop", "token_ttl": "10m"})
	installExternalSecrets(t, config, l)

	l.verify(t, expect.Passes("OPS-30"), expect.Silent("OPS-30"), expect.Passes("REH-03"), expect.Silent("REH-03"))

	before, err := l.Target.Active(t.Context())
	harness.Must(t, err)
	removed := make(chan error, 1)
	go func() {
		removed <- wait.PollUntilContextTimeout(t.Context(), 200*time.Millisecond, 3*time.Minute, true, func(ctx context.Context) (bool, error) {
			if now, err := l.Target.Active(ctx); err != nil || now.Pod.Name == before.Pod.Name {
				return false, nil
			}
			return l.AsRoot(ctx, func(c *api.Client) error {
				_, err := c.Logical().DeleteWithContext(ctx, "auth/kubernetes/role/shop")
				return err
			}) == nil, nil
		})
	}()
	l.verify(t, expect.Fails("REH-03", "clients-failed").Naming("ExternalSecret "+namespace+"/shop"))
	harness.Must(t, <-removed)

	objects, err := dynamic.NewForConfig(config)
	harness.Must(t, err)
	list, err := objects.Resource(schema.GroupVersionResource{Group: "external-secrets.io", Version: "v1", Resource: "externalsecrets"}).Namespace(namespace).List(t.Context(), metav1.ListOptions{})
	harness.Must(t, err)
	if len(list.Items) != 1 || list.Items[0].GetGeneration() != 1 {
		t.Errorf("got %d ExternalSecrets after the runs, want only the unchanged original", len(list.Items))
	}
}

// installExternalSecrets installs the operator in Vault's namespace, and waits for its first sync.
func installExternalSecrets(t *testing.T, config *rest.Config, l clientLab) {
	t.Helper()
	apply := func(manifests []byte) (*kube.Client, kube.Objects) {
		objects, err := kube.Decode(manifests)
		harness.Must(t, err)
		objects.Manage()
		client, err := kube.New(config)
		harness.Must(t, err)
		harness.Must(t, client.Apply(t.Context(), objects))
		return client, objects
	}
	manifests, err := images.ExternalSecretsCRDs(t.Context())
	harness.Must(t, err)
	client, definitions := apply(manifests)
	harness.Cleanup(t, func(ctx context.Context) error { return client.Delete(ctx, definitions) })
	harness.Must(t, client.WaitEstablished(t.Context(), definitions))
	apply(fmt.Appendf(nil, externalSecretsManifests, l.Target.Namespace, images.ExternalSecretsRef, base64.StdEncoding.EncodeToString(l.Target.CA)))
	harness.Must(t, harness.Poll(t.Context(), 500*time.Millisecond, 3*time.Minute, func(ctx context.Context) error {
		_, err := l.Target.Client.CoreV1().Secrets(l.Target.Namespace).Get(ctx, "shop", metav1.GetOptions{})
		return err
	}))
}
