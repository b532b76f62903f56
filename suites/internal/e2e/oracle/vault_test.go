//go:build e2e

package oracle

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/deploy/images"
	"github.com/vaultproof/vaultproof/fixtures/e2e/harness"
	"github.com/vaultproof/vaultproof/suites/internal/e2e/shape"
)

const firstPod = "vault-0"

// route is an upgrade. Both images are of the same variant.
type route struct {
	from, to string
	variant  images.VaultVariant
}

func (r route) image() string { return r.variant.Image(r.to) }

// vault is the Vault of one row.
type vault struct {
	*shape.Vault
	t   *testing.T
	lab *lab
	dir string // the files that its administrator has
}

// edit changes a Vault or its manifests.
type edit func(*vault)

// deploy deploys a shape with edited manifests for the duration of the test.
func (l *lab) deploy(t *testing.T, s shape.Shape, r route, edits ...edit) *vault {
	s.Name, s.Image = "oracle-"+filepath.Base(t.Name()), r.variant.Image(r.from)
	deployed, err := shape.New(l.config, s)
	harness.Must(t, err)
	v := &vault{Vault: deployed, t: t, lab: l, dir: t.TempDir()}
	v.edit(edits)
	var selfHeal sync.WaitGroup
	t.Cleanup(func() {
		selfHeal.Wait()
		l.removals.Go(func() error { return v.Remove(context.Background()) })
	})
	harness.Must(t, v.Deploy(t.Context()))
	selfHeal.Go(func() { v.Reconcile(t.Context()) })

	target := "namespace: " + v.Namespace() + "\ntokenFile: token\n"
	if len(v.Keys) > 0 {
		target += "sharesFile: unseal-keys\n"
	}
	for name, content := range map[string]string{"target.yaml": target, "token": v.Token, "unseal-keys": strings.Join(v.Keys, "\n")} {
		harness.Must(t, os.WriteFile(v.file(name), []byte(content+"\n"), 0o600))
	}
	return v
}

func (v *vault) file(name string) string { return filepath.Join(v.dir, name) }

func (v *vault) edit(edits []edit) {
	for _, e := range edits {
		e(v)
	}
}

// merge deploys the new image, without replacing a pod unless the update strategy does.
func (v *vault) merge(image string) {
	container(func(c *corev1.Container) { c.Image = image })(v)
	harness.Must(v.t, v.Apply(v.t.Context()))
}

func (v *vault) admin() *api.Client {
	client, err := v.Client(firstPod)
	harness.Must(v.t, err)
	return client
}

func (v *vault) write(path string, data map[string]any) {
	v.t.Helper()
	_, err := v.admin().Logical().WriteWithContext(v.t.Context(), path, data)
	harness.Must(v.t, err)
}

// addApplication creates a secret, and a user with a policy that must allow the requests of serve.
func (v *vault) addApplication(policy string) {
	harness.Must(v.t, harness.Poll(v.t.Context(), pollInterval, time.Minute, func(context.Context) error { return v.active() }))
	v.write("sys/mounts/secret", map[string]any{"type": "kv"})
	v.write("secret/app", map[string]any{"password": "kept"})
	v.write("sys/policies/acl/app", map[string]any{"policy": cmp.Or(policy, `path "secret/*" { capabilities = ["create", "read", "update"] }`)})
	v.write("sys/auth/userpass", map[string]any{"type": "userpass"})
	v.write("auth/userpass/users/app", map[string]any{"password": "app", "token_policies": "app"})
	_, entity, err := v.login()
	harness.Must(v.t, err)
	v.write("identity/entity/id/"+entity, map[string]any{"name": "app"})
}

func (v *vault) active() error {
	_, err := v.admin().Auth().Token().LookupSelfWithContext(v.t.Context())
	return err
}

func (v *vault) login() (_ *api.Client, entity string, _ error) {
	client := v.admin()
	client.ClearToken()
	login, err := client.Logical().WriteWithContext(v.t.Context(), "auth/userpass/login/app", map[string]any{"password": "app"})
	if err != nil {
		return nil, "", err
	}
	client.SetToken(login.Auth.ClientToken)
	return client, login.Auth.EntityID, nil
}

// serve sends the application's requests: a login, a read of data from before the upgrade, and a write.
func (v *vault) serve() error {
	client, _, err := v.login()
	if err != nil {
		return err
	}
	secret, err := client.Logical().ReadWithContext(v.t.Context(), "secret/app")
	if err != nil {
		return err
	}
	if secret == nil || secret.Data["password"] != "kept" {
		return fmt.Errorf("the secret was lost: got %v", secret)
	}
	_, err = client.Logical().WriteWithContext(v.t.Context(), "secret/groups", map[string]any{"groups": []string{"admin", "dev"}})
	return err
}

// requireVersion requires that every pod runs the version.
func (v *vault) requireVersion(version string) {
	for i := range v.Replicas {
		client, err := v.Client(fmt.Sprint("vault-", i))
		harness.Must(v.t, err)
		status, err := client.Sys().SealStatusWithContext(v.t.Context())
		harness.Must(v.t, err)
		if status.Sealed || status.Version != version {
			v.t.Fatalf("pod %d has version %s and sealed=%t, want %s unsealed", i, status.Version, status.Sealed, version)
		}
	}
}
