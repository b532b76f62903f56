// Package granted gives an end-to-end test exactly the permissions in deploy/access.
package granted

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/vaultproof/vaultproof/deploy/access"
	"github.com/vaultproof/vaultproof/deploy/access/accesstest"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// Access holds credentials that are valid for a day.
type Access struct {
	Config *rest.Config
	// Kubeconfig and TokenFile are paths.
	Kubeconfig, TokenFile string

	admin   *target.Target
	objects kube.Objects
}

// For grants the permissions for a Vault until the test ends. admin needs cluster-admin and a root token. The service
// account is the same for all tests, so they cannot run in parallel.
func For(t testing.TB, admin *target.Target, parts access.Parts) Access {
	t.Helper()
	a := Keep(t, admin, parts, t.TempDir())
	t.Cleanup(func() { a.Revoke(t) })
	return a
}

// Keep is like For, but writes the files to dir and does not revoke the permissions.
func Keep(t testing.TB, admin *target.Target, parts access.Parts, dir string) Access {
	t.Helper()
	objects, err := kube.Decode(parts.RBAC(admin.Namespace))
	harness.Must(t, err)
	objects.Manage()
	client, err := kube.New(admin.Config)
	harness.Must(t, err)
	harness.Must(t, kube.EnsureNamespace(t.Context(), admin.Client, access.Namespace))
	objects = slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetKind() == "Namespace" }) // it outlives the test
	harness.Must(t, client.Apply(t.Context(), objects))

	day := int64((24 * time.Hour).Seconds())
	issued, err := admin.Client.CoreV1().ServiceAccounts(access.Namespace).CreateToken(t.Context(), access.Account,
		&authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &day}}, metav1.CreateOptions{})
	harness.Must(t, err)
	a := Access{Kubeconfig: filepath.Join(dir, "kubeconfig"), TokenFile: filepath.Join(dir, "access-token"), admin: admin, objects: objects}
	const name = "granted"
	harness.Must(t, clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters: map[string]*clientcmdapi.Cluster{name: {
			Server: admin.Config.Host, TLSServerName: admin.Config.ServerName,
			CertificateAuthority: admin.Config.CAFile, CertificateAuthorityData: admin.Config.CAData,
		}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{name: {Token: issued.Status.Token}},
		Contexts:       map[string]*clientcmdapi.Context{name: {Cluster: name, AuthInfo: name}},
		CurrentContext: name,
	}, a.Kubeconfig))
	a.Config, err = clientcmd.BuildConfigFromFlags("", a.Kubeconfig)
	harness.Must(t, err)
	a.Config = kube.Fast(a.Config)
	harness.Must(t, admin.WithRoot(t.Context(), func(_ context.Context, root *api.Client) error {
		return os.WriteFile(a.TokenFile, []byte(accesstest.Token(t, root, parts)), 0o600)
	}))
	return a
}

// Find discovers the Vault with these credentials.
func (a Access) Find(t testing.TB, opts target.Options) *target.Target {
	t.Helper()
	opts.TokenFile = a.TokenFile
	vault, err := target.Find(t.Context(), a.Config, opts)
	harness.Must(t, err)
	return vault
}

// Revoke removes the permissions. A test may have left Vault sealed, so a failure to remove the token is only logged.
func (a Access) Revoke(t testing.TB) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	client, err := kube.New(a.admin.Config)
	harness.Must(t, err)
	harness.Must(t, client.Delete(ctx, a.objects))
	token, err := os.ReadFile(a.TokenFile)
	harness.Must(t, err)
	if err := a.admin.WithRoot(ctx, func(ctx context.Context, root *api.Client) error {
		if err := root.Auth().Token().RevokeTreeWithContext(ctx, string(token)); err != nil {
			return err
		}
		return root.Sys().DeletePolicyWithContext(ctx, accesstest.Policy)
	}); err != nil {
		t.Logf("cannot remove the test's token and policy from Vault: %v", err)
	}
}
